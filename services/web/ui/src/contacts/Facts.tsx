import type { ComponentChildren, JSX } from "preact";
import { compose } from "../compose";
import { formatTime } from "../shared/format";
import { type Account, bookName } from "./api";
import { addressText, type Card, type Entry, entriesOf, type MapName, memberKey, nameOf } from "./card";
import { purposeOf } from "./fields";
import { recipient } from "./groups";
import { t } from "./messages";
import { Photo } from "./Photo";

function dateText({ date: { year, month, day, utc } = {} }: Entry): string {
  if (utc) return formatTime(utc, { dateStyle: "long", timeZone: "UTC" });
  return formatTime(Date.UTC(year ?? 2000, (month ?? 1) - 1, day ?? 1), {
    year: year ? "numeric" : undefined,
    month: month ? "long" : undefined,
    day: day ? "numeric" : undefined,
    timeZone: "UTC",
  });
}

const webLink = ({ uri = "" }: Entry): ComponentChildren =>
  /^https?:\/\//i.test(uri) ? (
    <a href={uri} target="_blank" rel="noreferrer">
      {uri}
    </a>
  ) : (
    uri
  );

function phoneLink({ number = "" }: Entry): JSX.Element {
  const text = number.replace(/^tel:/, "");
  return <a href={`tel:${encodeURI(text.replaceAll(" ", ""))}`}>{text}</a>;
}

function fact(label: string, values: ComponentChildren[]): JSX.Element | null {
  if (!values.length) return null;
  return (
    <div>
      <dt class="muted">{label}</dt>
      {values.map((value, index) => (
        <dd key={index}>{value}</dd>
      ))}
    </div>
  );
}

/** What a card says. */
export function Facts({ card, account }: { card: Card; account: Account }): JSX.Element {
  const all = (map: MapName, render: (entry: Entry) => ComponentChildren, kind?: string): JSX.Element[] =>
    entriesOf(card, map)
      .filter((entry) => !kind || entry.kind === kind)
      .map((entry) => (
        <>
          <bdi>{render(entry)}</bdi>{" "}
          <small class="muted">{entry.label ?? (purposeOf(entry) !== "other" && t.uses[purposeOf(entry)])}</small>
        </>
      ));
  const mailLink = ({ address = "" }: Entry): JSX.Element => (
    <a
      href={`mailto:${encodeURI(address)}`}
      onClick={(event) => {
        event.preventDefault();
        compose({ kind: "new", to: [recipient(card, address)] });
      }}
    >
      {address}
    </a>
  );
  const work = [
    ...entriesOf(card, "titles"),
    ...entriesOf(card, "organizations").flatMap((entry) => [...(entry.units ?? []), entry]),
  ];
  const groups = account.groups.filter((group) => memberKey(group, card)).map(nameOf);
  return (
    <div class="contact-facts stack">
      <div class="contact-head row">
        <Photo card={card} accountId={account.id} />
        <div>
          <h2>
            <bdi>{nameOf(card) || t.noName}</bdi>
          </h2>
          <p class="muted">
            {work
              .map(({ name }) => name)
              .filter(Boolean)
              .join(" · ")}
          </p>
        </div>
      </div>
      <dl class="stack">
        {fact(t.emails, all("emails", mailLink))}
        {fact(t.phones, all("phones", phoneLink))}
        {fact(t.addresses, all("addresses", addressText))}
        {fact(t.links, all("links", webLink))}
        {fact(
          t.nicknames,
          all("nicknames", ({ name }) => name),
        )}
        {fact(t.birthday, all("anniversaries", dateText, "birth"))}
        {fact(t.anniversary, all("anniversaries", dateText, "wedding"))}
        {fact(
          t.notes,
          all("notes", ({ note }) => note),
        )}
        {fact(t.groups, groups)}
        {fact(
          t.keywords,
          Object.keys(card.keywords ?? {}).filter((name) => !groups.includes(name)),
        )}
        {fact(t.book, account.books.filter(({ id }) => card.addressBookIds[id]).map(bookName))}
      </dl>
    </div>
  );
}
