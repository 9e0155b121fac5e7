import { call } from "../jmap/client";
import { queryCards } from "./api";
import type { Card } from "./card";
import type { Suggestion } from "./completion";
import type { Source } from "./List";
import { t } from "./messages";
import type { Place } from "./place";

const ROW_PROPERTIES = ["name", "nicknames", "organizations", "emails", "phones", "media"];

export function contacts(accountId: string, { book, group }: Place, text: string): Source {
  const conditions = [
    { inAddressBook: book, inGroup: group, text },
    { operator: "NOT", conditions: [{ kind: "group" }] },
  ];
  return (position, limit) =>
    queryCards(accountId, { filter: { operator: "AND", conditions }, position, limit }, ROW_PROPERTIES);
}

/** A colleague is shown as a card that is in no address book. */
const toCard = ({ name, email, kind }: Suggestion): Card => ({
  id: email,
  uid: email,
  addressBookIds: {},
  name: name ? { full: name } : undefined,
  emails: { email1: { address: email, contexts: { work: true } } },
  titles: kind === "room" || kind === "list" ? { kind: { name: t[kind] } } : undefined,
});

export function colleagues(text: string): Source {
  return async (position, limit) => {
    const { total, list } = await call<{ total: number; list: Suggestion[] }>("Colleague/query", {
      text,
      position,
      limit,
    });
    return { total, list: list.map(toCard) };
  };
}

/** Null if it no longer exists. */
export async function loadCard(accountId: string, id: string): Promise<Card | null> {
  const { list } = await (id.includes("@")
    ? colleagues(id)(0, 1000)
    : call<{ list: Card[] }>("ContactCard/get", { accountId, ids: [id] }));
  return list.find((card) => card.id === id) ?? null;
}
