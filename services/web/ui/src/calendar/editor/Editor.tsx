import type { JSX } from "preact";
import { useRef, useState } from "preact/hooks";
import { isValid } from "../../compose/addresses";
import { t as areas } from "../../mail/areas";
import { Check } from "../../settings/Check";
import { Choice } from "../../settings/Choice";
import { Dialog } from "../../shared/Dialog";
import { Field } from "../../shared/Field";
import { Form } from "../../shared/Form";
import { useLoad } from "../../shared/hooks";
import { common } from "../../shared/messages";
import { ask, toast } from "../../shared/overlays";
import { Notice } from "../../shared/Status";
import { agenda, type CalendarEvent, type EventFields, type Local, type Scope } from "../api";
import { changesOf, collides } from "../edits";
import { change } from "../live";
import { isHtml } from "../markup";
import { t as events } from "../messages";
import { followStart, moveSeries } from "../rule";
import { scopesOf, targetOf } from "../scope";
import { calendarOf, calendars, closeEvent, nameOf, setShown } from "../state";
import { userZone } from "../time";
import { Alarms } from "./Alarms";
import { Attendees } from "./Attendees";
import type { Draft } from "./conflicts";
import type { Part } from "./inputs";
import { t } from "./messages";
import { Repetition } from "./Repetition";
import { Times } from "./Times";
import "./editor.css";

function TextField({ name, fields, edit }: Part & { name: "title" | "location" | "description" }): JSX.Element {
  const given = {
    value: fields[name],
    onInput: ({ currentTarget }: { currentTarget: { value: string } }) => edit({ [name]: currentTarget.value }),
  };
  return (
    <Field label={events[name]}>
      {(field) =>
        name === "description" ? (
          <textarea {...field} {...given} dir="auto" rows={3} />
        ) : (
          <input {...field} {...given} dir="auto" autocomplete="off" />
        )
      }
    </Field>
  );
}

function DescriptionField(part: Part): JSX.Element | null {
  const [isRich] = useState(() => isHtml(part.fields.description));
  const { data, error } = useLoad(async () => (isRich ? import("./RichText") : undefined));
  if (!isRich || error) return <TextField name="description" {...part} />;
  return data ? (
    <data.RichText html={part.fields.description} onInput={(description) => part.edit({ description })} />
  ) : null;
}

/** The times and the rule as they would be saved. Undefined for a single date. */
function seriesOf(fields: EventFields, event: CalendarEvent | undefined, scope: Scope): Draft | undefined {
  if (!fields.rule || scope === "this" || fields.end <= fields.start) return undefined;
  const { start, end, isAllDay, timeZone, rule } = event ? changesOf(event, fields) : fields;
  const target = event && { id: event.id, recurrenceId: event.recurrenceId, scope };
  return { ...target, changes: { start, end, isAllDay, timeZone, rule }, timeZone: fields.timeZone ?? userZone() };
}

/** An existing event stays in its account. */
function CalendarChoice({ fields, edit, isNew }: Part & { isNew: boolean }): JSX.Element {
  const options = calendars.value
    .filter(({ access, owner }) => access !== "read" && (isNew || owner === calendarOf(fields.calendarId)?.owner))
    .map((calendar) => [calendar.id, nameOf(calendar)] as const);
  return (
    <Field label={events.calendar}>
      {(field) => (
        <Choice
          {...field}
          value={fields.calendarId}
          options={options}
          onChange={(calendarId) => edit({ calendarId })}
        />
      )}
    </Field>
  );
}

function Columns({
  event,
  scope,
  series,
  ...part
}: Part & { event: CalendarEvent | undefined; scope: Scope; series: Draft | undefined }): JSX.Element {
  const { fields, edit } = part;
  const mayEdit = event?.mayEdit ?? true;
  const mayHide = scope === "all" && (fields.isPrivate || !calendarOf(fields.calendarId)?.owner);
  return (
    <div class="event-columns">
      {mayEdit && (
        <div class="stack">
          <TextField name="title" {...part} />
          <Times {...part} />
          {scope !== "this" && <Repetition {...part} />}
          <TextField name="location" {...part} />
          <DescriptionField {...part} />
        </div>
      )}
      <div class="stack">
        {mayEdit ? (
          <Attendees {...part} eventId={event?.id ?? null} series={series} />
        ) : (
          <Notice>{t.onlyOrganizer}</Notice>
        )}
        {scope === "all" && <CalendarChoice {...part} isNew={!event} />}
        <Alarms {...part} />
        <div class="row event-checks">
          <Check label={t.showBusy} checked={!fields.isFree} onChange={(isBusy) => edit({ isFree: !isBusy })} />
          {mayHide && (
            <Check label={events.private} checked={fields.isPrivate} onChange={(isPrivate) => edit({ isPrivate })} />
          )}
        </div>
      </div>
    </div>
  );
}

function validate({ start, end, isAllDay, attendees }: Partial<EventFields>, old: EventFields): void {
  if (start && end && (isAllDay ? end <= start : end < start)) throw new Error(t.endsEarly);
  const wrong = attendees?.find((own) => !isValid(own) && !old.attendees.some(({ email }) => email === own.email));
  if (wrong) throw new Error(t.wrongAddress(wrong.email));
}

/** Undoes the edits of fields that the scope does not offer. */
function within(scope: Scope, edited: EventFields, { calendarId, isPrivate, rule }: EventFields): EventFields {
  return { ...edited, ...(scope !== "all" && { calendarId, isPrivate }), ...(scope === "this" && { rule }) };
}

/** The rule follows the start from where it was chosen, because typing a date passes through other days. */
function useFields(initial: EventFields): Part & { shownRule: string | null } {
  const [{ chosenAt, ...fields }, set] = useState<EventFields & { chosenAt?: Local }>(initial);
  const { rule, start } = fields;
  const shownRule = rule && (chosenAt ? followStart(rule, chosenAt, start) : moveSeries(rule, initial.start, start));
  return {
    // The server moves a rule that the user has not touched.
    fields: { ...fields, rule: chosenAt ? shownRule : rule },
    shownRule,
    edit: (changes) => set((old) => ({ ...old, ...changes, ...("rule" in changes && { chosenAt: old.start }) })),
  };
}

/** Without `event`, creates one. */
export function Editor({ fields: initial, event }: { fields: EventFields; event?: CalendarEvent }): JSX.Element {
  const { fields: edited, shownRule, edit } = useFields(initial);
  const [scope, setScope] = useState<Scope>(event?.recurrenceId ? "this" : "all");
  const known = useRef(initial);
  const fields = within(scope, edited, initial);
  const changes = changesOf(initial, fields);
  const isChanged = Object.keys(changes).length > 0;

  // A change elsewhere stops the edit only if it is to the same field.
  async function update({ id, recurrenceId }: CalendarEvent): Promise<void> {
    const { event: current } = await agenda("AgendaEvent/read", { id, recurrenceId, timeZone: userZone() });
    const isOverwriting = collides(changes, known.current, current);
    known.current = current;
    if (isOverwriting) throw new Error(t.changedElsewhere);
    await change("AgendaEvent/update", { ...targetOf(current, scope), changes });
  }
  async function save(): Promise<void> {
    validate(changes, initial);
    if (!event) await change("AgendaEvent/create", { event: fields });
    else if (isChanged) await update(event);
    setShown(fields.calendarId, true);
    closeEvent();
    toast({ text: common.saved });
  }
  function leave(): void {
    if (!isChanged) closeEvent();
    else ask({ title: t.discardTitle, submit: t.discard, isDestructive: true, onSubmit: async () => closeEvent() });
  }

  const mayEdit = event?.mayEdit ?? true;
  const sends = mayEdit && fields.attendees.length + initial.attendees.length > 0;
  return (
    <Dialog title={event ? t.editEvent : areas.newEvent} isWide={mayEdit} onClose={leave}>
      <Form submit={sends ? t.saveAndSend : common.save} onSubmit={save} onCancel={leave}>
        {event?.recurrenceId && (
          <Field label={events.scope}>
            {(field) => <Choice {...field} value={scope} options={scopesOf(event)} onChange={setScope} />}
          </Field>
        )}
        <Columns
          event={event}
          scope={scope}
          series={seriesOf(fields, event, scope)}
          fields={{ ...fields, rule: shownRule }}
          edit={edit}
        />
      </Form>
    </Dialog>
  );
}
