import { Bell, CalendarDays, Pencil, Trash2 } from "lucide-preact";
import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import { Choice } from "../settings/Choice";
import { Button } from "../shared/Button";
import { Dialog } from "../shared/Dialog";
import { useAction } from "../shared/hooks";
import { Await, Badge, Notice } from "../shared/Status";
import { type Answer, agenda, type CalendarEvent, type Occurrence, type Participation, type Scope } from "./api";
import { Answers, Fact, Facts } from "./Facts";
import { describeReminder, titleOf } from "./format";
import { change, useLive } from "./live";
import { t } from "./messages";
import { askScope, scopesOf, targetOf } from "./scope";
import { calendarOf, closeEvent, nameOf, opened } from "./state";
import { userZone } from "./time";

/** The progress of a delivery sends no push. */
const POLL_MS = 1500;

function Reply({ event, given }: { event: CalendarEvent; given: Participation }): JSX.Element {
  const [scope, setScope] = useState<Scope>(given === "needs-action" && !event.isException ? "all" : "this");
  const action = useAction();
  const send = (answer: Answer) =>
    action.run(() => change("AgendaEvent/answer", { ...targetOf(event, scope), answer }));
  return (
    <>
      <div class="row event-answer" aria-busy={action.isBusy}>
        {event.recurrenceId && (
          <Choice aria-label={t.scope} value={scope} options={scopesOf(event)} onChange={setScope} />
        )}
        <Answers given={given} onAnswer={send} />
      </div>
      {action.error && <Notice tone="danger">{action.error}</Notice>}
    </>
  );
}

function Body({ event, occurrence }: { event: CalendarEvent; occurrence: Occurrence }): JSX.Element {
  const { reminders, participation, isCancelled, isPrivate } = event;
  const refusing = event.attendees.find((own) => own.isRoom && own.participation === "declined");
  const calendar = calendarOf(event.calendarId);
  const isWritable = calendar && calendar.access !== "read";
  const mayWrite = isWritable && !(calendar.owner && isPrivate);
  const mayDelete = mayWrite || (isWritable && occurrence.isBooking);
  const remove = (scope: Scope) => change("AgendaEvent/destroy", targetOf(event, scope)).then(closeEvent);
  function edit(): void {
    opened.value = { fields: event, event };
  }
  return (
    <div class="stack">
      {isCancelled && <Notice tone="warning">{t.cancelled}</Notice>}
      {refusing && !isCancelled && <Notice tone="warning">{t.roomDeclined(refusing.name || refusing.email)}</Notice>}
      <Facts event={event} />
      {reminders.length > 0 && (
        <Fact icon={Bell} label={t.reminders}>
          {reminders.map(describeReminder).join(", ")}
        </Fact>
      )}
      <Fact icon={CalendarDays} label={t.calendar}>
        <bdi>{calendar && nameOf(calendar)}</bdi> {isPrivate && <Badge>{t.private}</Badge>}
      </Fact>
      {mayWrite && participation && !isCancelled && <Reply event={event} given={participation} />}
      {mayDelete && (
        <div class="actions">
          <Button variant="danger" icon={Trash2} onClick={() => askScope(occurrence, "delete", remove)}>
            {t.delete}
          </Button>
          {mayWrite && (
            <Button icon={Pencil} onClick={edit}>
              {t.edit}
            </Button>
          )}
        </div>
      )}
    </div>
  );
}

export function EventDialog({ occurrence }: { occurrence: Occurrence }): JSX.Element {
  const { id, recurrenceId } = occurrence;
  const loaded = useLive(
    async () => (await agenda("AgendaEvent/read", { id, recurrenceId, timeZone: userZone() })).event,
  );
  useEffect(() => {
    const isSending = loaded.data?.attendees.some(({ delivery }) => delivery?.state === "queued");
    const timer = isSending ? setTimeout(loaded.reload, POLL_MS) : undefined;
    return () => clearTimeout(timer);
  }, [loaded.data]);
  return (
    <Dialog title={titleOf(loaded.data ?? occurrence)} onClose={closeEvent}>
      <Await value={loaded.error ? { ...loaded, data: undefined } : loaded}>
        {(event: CalendarEvent) => <Body event={event} occurrence={occurrence} />}
      </Await>
    </Dialog>
  );
}
