import type { JSX } from "preact";
import { Field } from "../../shared/Field";
import { formatTime } from "../../shared/format";
import { messages } from "../../shared/i18n";
import { href } from "../../shared/router";
import { Notice } from "../../shared/Status";
import { may, type Query, usePaged, useRefresh } from "../api";
import { duration, HOUR } from "../duration";
import { between, Filters, filters, Period, period, since } from "../Filters";
import { Select } from "../Input";
import { text } from "../messages";
import { messageState } from "../outcome";
import { Page } from "../Page";
import { labels, State } from "../State";
import { type Column, PagedTable } from "../Table";
import type { Timeline } from "../types";

export const own = messages("messagesPage", {
  from: "From (address or part)",
  to: "To (address or part)",
  client: "Client IP address",
  user: "Submitted by (login)",
  queueId: "Queue id",
  anyState: "Any",
  slowerThan: "Slower than",
  first: "First day",
  last: "Last day",
  partial: "No exact match. These addresses contain your text.",
  unfinished: "Nothing found in the latest messages. “Show more” searches older ones.",
  others: (count: number) => ` and ${count} more`,
  unavailable: (shards: string) => `Some events are missing. Shards that do not answer: ${shards}.`,
});

const DAYS = [30, 7, 1] as const;
const STATES = ["bounced", "deferred", "refused", "delivered", "discarded", "cancelled", "unknown"] as const;
/** Milliseconds, by the value in the page's address. */
const DELAYS: Record<string, number> = { "5s": 5000, "30s": 30_000, "5m": 300_000, "1h": HOUR };

export function exactTime(at: number): string {
  return formatTime(at, { dateStyle: "medium", timeStyle: "medium" });
}

/** A message's state. A quarantined one links to the page that releases it. */
export function MessageState({ timeline }: { timeline: Timeline }): JSX.Element {
  const name = messageState(timeline);
  if (name !== "quarantined") return <State name={name} />;
  return (
    <a href={href(may() ? ["quarantine", timeline.queueId] : ["quarantine"])}>
      <State name={name} />
    </a>
  );
}

/** The states that the last event's reply explains. */
const EXPLAINED: string[] = ["refused", "tlsFailed", "deferred", "queued", "bounced", "discarded", "unknown"];

/** The reply of the last event with the state that was searched for, or else the one that explains the message's state. */
function reply(timeline: Timeline, searched: Query[string]): string | undefined {
  // A message's only refusal is the one with an unknown outcome.
  const wanted = searched === "unknown" ? "refused" : searched;
  const found = wanted === "delivered" ? undefined : timeline.events.findLast(({ kind }) => kind === wanted);
  return (found ?? (EXPLAINED.includes(messageState(timeline)) ? timeline.events.at(-1) : undefined))?.reason;
}

export function timelineColumns(searched?: Query[string]): Column<Timeline>[] {
  return [
    {
      title: text.time,
      kind: "short",
      cell: ({ queueId, startedAt }) =>
        queueId ? <a href={href(["messages", queueId])}>{exactTime(startedAt)}</a> : exactTime(startedAt),
    },
    {
      title: text.sender,
      cell: ({ sender, headerFrom }) => (
        <>
          {sender === "" ? "<>" : sender}
          {headerFrom && <p class="muted">From: {headerFrom}</p>}
        </>
      ),
    },
    {
      title: text.recipients,
      cell: (timeline) => {
        const { recipients } = timeline;
        const reason = reply(timeline, searched);
        return (
          <>
            {recipients.slice(0, 3).join(", ")}
            {recipients.length > 3 && own.others(recipients.length - 3)}
            {reason && <p class="muted">{reason}</p>}
          </>
        );
      },
    },
    { title: text.state, kind: "short", cell: (timeline) => <MessageState timeline={timeline} /> },
  ];
}

/** Says that a part of the history could not be read. */
export function UnavailableShards({ shards }: { shards: number[] | undefined }): JSX.Element | null {
  return shards?.length ? <Notice tone="warning">{own.unavailable(shards.join(", "))}</Notice> : null;
}

/** The search for parts of addresses. It has no index, so it does not refresh itself. */
function PartialMatches({ query }: { query: Query }): JSX.Element {
  const list = usePaged<Timeline>(["messages"], { ...query, partial: "true" });
  const empty = list.data?.next ? own.unfinished : undefined;
  return (
    <>
      {Boolean(list.data?.items.length) && <p class="muted">{own.partial}</p>}
      <PagedTable label={text.messages} list={list} columns={timelineColumns(query.state)} empty={empty} />
    </>
  );
}

export function Messages(): JSX.Element {
  const { from, to, messageId, client, user, queueId, state, slower, first, last } = filters();
  const slowerThan = DELAYS[slower ?? ""];
  const hasDays = Boolean(first || last);
  const times = hasDays ? between(first, last) : { since: since(period(DAYS)) };
  const query = { from, to, messageId, client, user, queueId, state, slowerThan, ...times };
  // No index has the state or the exact delay, so those searches do not refresh themselves.
  const list = useRefresh(usePaged<Timeline>(["messages"], query), state || slowerThan ? undefined : 2);
  const states = { "": own.anyState, ...Object.fromEntries(STATES.map((name) => [name, labels[name]])) };
  const delays = Object.fromEntries(Object.entries(DELAYS).map(([name, ms]) => [name, duration(ms)]));
  const isUnfinished = Boolean(list.data?.next);
  return (
    <Page title={text.messages} actions={!hasDays && <Period choices={DAYS} />} least="read-only" source={list}>
      <Filters
        fields={{
          from: own.from,
          to: own.to,
          messageId: "Message-ID",
          client: own.client,
          user: own.user,
          queueId: own.queueId,
        }}
      >
        <Select label={text.state} name="state" value={state} options={states} />
        <Select label={own.slowerThan} name="slower" value={slower} options={{ "": own.anyState, ...delays }} />
        {(["first", "last"] as const).map((name) => (
          <Field key={name} label={own[name]}>
            {(field) => (
              <input {...field} name={name} type="date" max="9999-12-31" defaultValue={filters()[name] ?? ""} />
            )}
          </Field>
        ))}
      </Filters>
      <UnavailableShards shards={list.data?.unavailableShards} />
      {(from || to) && list.data?.items.length === 0 && !isUnfinished ? (
        <PartialMatches query={query} />
      ) : (
        <PagedTable
          label={text.messages}
          list={list}
          columns={timelineColumns(state)}
          empty={isUnfinished ? own.unfinished : undefined}
        />
      )}
    </Page>
  );
}
