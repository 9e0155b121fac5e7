import { CalendarCheck, CalendarPlus, TriangleAlert } from "lucide-preact";
import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import { mailboxesOf, type Summary } from "../mail/emails";
import { Button } from "../shared/Button";
import { useAction } from "../shared/hooks";
import { errorText } from "../shared/http";
import { Notice } from "../shared/Status";
import { type Answer, agenda, type Invitation } from "./api";
import { Answers, Fact, Facts } from "./Facts";
import { clock, range, titleOf, when } from "./format";
import { change, useLive } from "./live";
import { t } from "./messages";
import { calendarHref } from "./route";
import { userZone } from "./time";

interface Props {
  email: Summary;
  blobId: string;
  invitation: Invitation;
}

const isIn = (email: Summary, wanted: string): boolean => mailboxesOf(email).some(({ role }) => role === wanted);

function kindOf({ method, isUpdate }: Invitation): string {
  if (method === "request" && isUpdate) return t.updated;
  return new Map(Object.entries(t.kinds)).get(method) ?? t.kinds.publish;
}

function Conflicts({ conflicts }: Invitation): JSX.Element {
  if (conflicts.length === 0) {
    return (
      <Fact icon={CalendarCheck} label={t.calendar}>
        {t.noConflicts}
      </Fact>
    );
  }
  return (
    <div class="event-conflicts">
      <Fact icon={TriangleAlert} label={t.calendar}>
        {conflicts.map((other, at) => (
          <p key={at}>
            {t.conflictsWith} <bdi>{titleOf(other)}</bdi> (
            {range(other.start, other.end, { dateStyle: "medium", timeStyle: "short" })})
          </p>
        ))}
      </Fact>
    </div>
  );
}

function Trust({ email, blobId, address, isTrusted }: Props & NonNullable<Invitation["trust"]>): JSX.Element {
  const [action, [isChecked, setChecked]] = [useAction(), useState(isTrusted)];
  useEffect(() => setChecked(isTrusted), [isTrusted, action.error]);
  const choose = (wanted: boolean) =>
    action.run(() => {
      setChecked(wanted);
      return change("AgendaInvitation/trust", { emailId: email.id, blobId, isTrusted: wanted });
    });
  return (
    <>
      <label class="row invitation-trust">
        <input type="checkbox" checked={isChecked} onChange={({ currentTarget }) => choose(currentTarget.checked)} />
        <span>
          {t.trust(address)}
          <small class="muted">{t.trustHint}</small>
        </span>
      </label>
      {action.error && <Notice tone="danger">{action.error}</Notice>}
    </>
  );
}

function Actions({ email, blobId, invitation }: Props): JSX.Element {
  const { method, state, participation, event, count, problem, isUnconfirmed, agent, replaces } = invitation;
  const action = useAction();
  const apply = (answer: Answer | null) =>
    action.run(() => change("AgendaInvitation/apply", { emailId: email.id, blobId, answer }));
  if (problem && !isIn(email, "sent")) return <Notice tone="warning">{`${t.refused} ${problem}`}</Notice>;
  const mayAnswer = method === "request" && state !== "outdated" && !event.isCancelled;
  // A ticket's update always waits for a click, which says nothing about its sender.
  const isTicket = method === "publish" || (method === "cancel" && !event.organizer);
  const isUpdate = isUnconfirmed || (method === "request" && event.isCancelled);
  const isNews = (method === "cancel" || method === "reply" || isUpdate) && !isIn(email, "sent");
  const label = method === "publish" && !isUnconfirmed ? t.addEvents(count) : isNews && t.updateCalendar;
  return (
    <>
      {state === "outdated" && <Notice>{t.outdated}</Notice>}
      {isUnconfirmed && (
        <Notice tone={isTicket ? "info" : "warning"}>{isTicket ? t.changesEvent : t.unconfirmed}</Notice>
      )}
      {agent && <Notice>{t.sentFor(agent.address, agent.principal)}</Notice>}
      {replaces && (
        <Notice>
          {t.replaces} <bdi>{titleOf(replaces)}</bdi> (
          {range(replaces.shown.start, replaces.shown.end, { dateStyle: "medium", timeStyle: "short" })})
        </Notice>
      )}
      {action.error && <Notice tone="danger">{action.error}</Notice>}
      <div class="row event-answer" aria-busy={action.isBusy}>
        {mayAnswer && participation && (
          <Answers given={state === "pending" ? "needs-action" : participation} onAnswer={apply} />
        )}
        {label && state === "pending" && <Button onClick={() => apply(null)}>{label}</Button>}
        {label && (
          <span class="muted" role="status">
            {state === "applied" && t.applied}
          </span>
        )}
        <a href={calendarHref(event.shown.start)}>{t.showInCalendar}</a>
      </div>
    </>
  );
}

function Card(props: Props): JSX.Element {
  const { invitation, email } = props;
  const { event, method, state, count, isOccurrence, others, skippedLine, trust } = invitation;
  const [kind, isJunk] = [kindOf(invitation), isIn(email, "junk")];
  const isProposed = ["request", "publish", "counter"].includes(method) && state !== "outdated";
  return (
    <section class={method === "cancel" ? "invitation is-cancelled" : "invitation"} aria-label={kind}>
      <div class="row invitation-head">
        <div class="invitation-date" aria-hidden>
          <small>{clock(event.shown.start, { month: "short" })}</small>
          {clock(event.shown.start, { day: "numeric" })}
        </div>
        <div>
          <small class="muted">
            {[kind, isOccurrence && t.oneOccurrence, count > 1 && t.firstOf(count)].filter(Boolean).join(" · ")}
          </small>
          <h3>
            <bdi>{titleOf(event)}</bdi>
          </h3>
        </div>
      </div>
      <Facts event={event} hasLinks={!isJunk && method !== "cancel"} />
      {others.length > 0 && (
        <Fact icon={CalendarPlus} label={t.calendar}>
          {others.map((other, at) => (
            <p key={at}>
              <bdi>{titleOf(other)}</bdi> <span class="muted">{when(other.shown, other.isAllDay)}</span>
            </p>
          ))}
          {count > others.length + 1 && <p>…</p>}
        </Fact>
      )}
      {skippedLine && (
        <Notice tone="warning">
          {t.skippedLine} <bdi>{skippedLine}</bdi>
        </Notice>
      )}
      {isProposed && !isJunk && <Conflicts {...invitation} />}
      {isJunk ? <Notice tone="warning">{t.inJunk}</Notice> : <Actions {...props} />}
      {trust && !isJunk && <Trust {...props} {...trust} />}
    </section>
  );
}

/** For each part, its invitation or the reason why it cannot be read. */
async function load(emailId: string, blobIds: string[]): Promise<[string, Invitation | string | null][]> {
  const read = (blobId: string) =>
    agenda("AgendaInvitation/read", { emailId, blobId, timeZone: userZone() }).then(
      ({ invitation }) => invitation,
      errorText,
    );
  const all = await Promise.all(blobIds.map(read));
  // Google sends each invitation as a body part and again as a file.
  const keys = all.map((found) => JSON.stringify(typeof found === "string" ? found : found?.event));
  return blobIds.map((blobId, at) => [blobId, keys.indexOf(keys[at] ?? "") === at ? (all[at] ?? null) : null]);
}

export function Invitations({ email, blobIds }: { email: Summary; blobIds: string[] }): JSX.Element[] | undefined {
  return useLive(() => load(email.id, blobIds), email.id).data?.flatMap(([blobId, found]) => {
    if (typeof found === "string") {
      return (
        <Notice key={blobId} tone="warning">
          {t.unreadable} {found}
        </Notice>
      );
    }
    return found ? <Card key={blobId} email={email} blobId={blobId} invitation={found} /> : [];
  });
}
