import { ExternalLink } from "lucide-preact";
import type { JSX } from "preact";
import { dateTime, size } from "../../shared/format";
import { messages } from "../../shared/i18n";
import { href } from "../../shared/router";
import { Await, Notice } from "../../shared/Status";
import { useGet, useRefresh } from "../api";
import { Delay } from "../Delay";
import { Facts } from "../Figures";
import { text } from "../messages";
import { recipientState } from "../outcome";
import { Page } from "../Page";
import { State } from "../State";
import { TraceId, traceLink } from "../TraceId";
import type { Timeline, TrackingEvent } from "../types";
import { exactTime, MessageState } from "./Messages";

export const own = messages("messagePage", {
  title: "Message",
  queueId: "Queue id",
  timeline: "Timeline",
  jaeger: "Open the trace in Jaeger",
  undoHold: (until: string) => `Held for undo send until ${until}.`,
  scheduledHold: (until: string) => `Held for scheduled send until ${until}.`,
  client: "Client",
  user: "User",
  checks: "Sender checks",
  rules: "Rules",
  remote: "Remote server",
  mailbox: "Mailbox",
  reason: "Reply",
  replyClass: "Reply class",
  delay: "Delay",
  related: "Show its redirects and group members",
  truncated: "This message has more events than are shown.",
  unknownStored:
    "Outcome unknown: the client got a temporary error, but the message was stored. A retry is a duplicate.",
  unknownNotStored: "Outcome unknown: the client got a temporary error. The store has not accepted the message.",
});

function Step({ event }: { event: TrackingEvent }): JSX.Element {
  return (
    <li>
      <div class="row">
        <State name={event.kind} />
        <time class="muted">{exactTime(event.at)}</time>
      </div>
      <Facts
        facts={[
          [text.recipients, event.recipients.join(", ")],
          [own.client, [event.client, event.helo && `(${event.helo})`].join(" ").trim()],
          [own.user, event.user],
          [own.checks, event.authentication],
          ["Spam", event.spam],
          [own.rules, event.rules.join(", ")],
          [own.remote, event.remote],
          [own.mailbox, event.mailbox],
          [own.reason, event.reason],
          [own.replyClass, event.class !== "other" && event.class],
          [own.delay, event.delay && <Delay key="delay" delay={event.delay} />],
        ]}
      />
      {event.heldUntil != null && (
        <p>{(event.hold === "undo" ? own.undoHold : own.scheduledHold)(exactTime(event.heldUntil))}</p>
      )}
      {event.nextAttemptAt != null && <p class="muted">{text.nextAttempt(dateTime(event.nextAttemptAt))}</p>}
    </li>
  );
}

function Outcomes({ timeline: { queueId, outcomes } }: { timeline: Timeline }): JSX.Element | null {
  if (!outcomes?.length) return null;
  return (
    <>
      <h2>{text.recipients}</h2>
      <div class="card">
        <Facts facts={outcomes.map((one) => [one.recipient, <State key="state" name={recipientState(one)} />])} />
        {outcomes.some(({ outcome }) => outcome === "forwarded") && (
          <a href={href(["messages"], { queueId })}>{own.related}</a>
        )}
      </div>
    </>
  );
}

export function Message({ id }: { id: string }): JSX.Element {
  const message = useRefresh(useGet<Timeline>(["messages", id]), 2);
  const trace = message.data && traceLink(message.data);
  const link = trace && (
    <a class="button" href={trace} target="_blank" rel="noreferrer">
      <ExternalLink size={16} aria-hidden />
      {own.jaeger}
    </a>
  );
  return (
    <Page title={own.title} actions={link} least="read-only" source={message}>
      <Await value={message}>
        {(timeline) => (
          <>
            <div class="card">
              <Facts
                facts={[
                  [text.state, <MessageState key="state" timeline={timeline} />],
                  [text.sender, timeline.sender === "" ? "<>" : timeline.sender],
                  [text.headerFrom, timeline.headerFrom],
                  [text.recipients, timeline.recipients.join(", ")],
                  ["Message-ID", timeline.messageId],
                  [text.size, timeline.size > 0 && size(timeline.size)],
                  [own.queueId, timeline.queueId],
                  [text.traceId, timeline.traceId && <TraceId key="trace" of={timeline} />],
                ]}
              />
            </div>
            {timeline.outcomeUnknown && (
              <Notice tone="warning">{timeline.state === "unknown" ? own.unknownNotStored : own.unknownStored}</Notice>
            )}
            <Outcomes timeline={timeline} />
            <h2>{own.timeline}</h2>
            {timeline.truncated && <Notice tone="warning">{own.truncated}</Notice>}
            <ol class="card timeline" aria-label={own.timeline}>
              {timeline.events.map((event, index) => (
                <Step key={index} event={event} />
              ))}
            </ol>
          </>
        )}
      </Await>
    </Page>
  );
}
