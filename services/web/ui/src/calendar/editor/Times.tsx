import type { JSX } from "preact";
import { useRef } from "preact/hooks";
import { Check } from "../../settings/Check";
import type { Local, Zone } from "../api";
import { t as events } from "../messages";
import { defaultReminders } from "../state";
import { DAY, dateOf, HOUR, lasting, lengthOf, midnight, minuteOfDay, plus, userZone } from "../time";
import { type Part, ValueInput } from "./inputs";
import { t } from "./messages";
import { ZoneChoice } from "./ZoneChoice";

interface MomentProps {
  labels: typeof t.start;
  value: Local;
  isAllDay: boolean;
  onChange: (value: Local) => void;
}

function Moment({ labels, value, isAllDay, onChange }: MomentProps): JSX.Element {
  return (
    <div class="row event-moment">
      <span aria-hidden>{labels.name}</span>
      <ValueInput
        kind="date"
        label={labels.date}
        value={dateOf(value)}
        onChange={(date) => onChange(date + value.slice(10))}
      />
      {!isAllDay && (
        <ValueInput
          kind="time"
          label={labels.time}
          value={value.slice(11, 16)}
          onChange={(time) => onChange(`${dateOf(value)}T${time}:00`)}
        />
      )}
    </div>
  );
}

export function Times({ fields, edit }: Part): JSX.Element {
  const { start, end, isAllDay, timeZone } = fields;
  // The times come back when "All day" is turned off again.
  const timed = useRef({ from: 9 * HOUR, to: 10 * HOUR, timeZone: userZone() as Zone | null });
  const lastDay = midnight(end > start ? plus(end, -1) : start);
  function setAllDay(isAllDay: boolean): void {
    if (isAllDay) timed.current = { from: minuteOfDay(start), to: lengthOf({ start: lastDay, end }), timeZone };
    const { from, to, ...zone } = isAllDay ? { from: 0, to: DAY, timeZone: null } : timed.current;
    // As in other calendars, a whole day counts as free and a time as busy, until the user says otherwise.
    edit({ isAllDay, isFree: isAllDay, start: plus(midnight(start), from), end: plus(lastDay, to), ...zone });
    // Such a reminder would go off just before midnight.
    if (isAllDay) edit({ reminders: fields.reminders.filter((minutes) => !defaultReminders.value.includes(minutes)) });
  }
  // Users name the last day, and iCalendar the day after it.
  const beyond = isAllDay ? DAY : 0;
  return (
    <div class="event-group">
      <Moment
        labels={t.start}
        value={start}
        isAllDay={isAllDay}
        onChange={(to) => edit(lasting(to, Math.max(lengthOf(fields), beyond)))}
      />
      <Moment
        labels={t.end}
        value={plus(end, -beyond)}
        isAllDay={isAllDay}
        onChange={(to) => edit({ end: plus(to, beyond) })}
      />
      <div class="row">
        <Check label={events.allDay} checked={isAllDay} onChange={setAllDay} />
        {!isAllDay && <ZoneChoice value={timeZone} onChange={(timeZone) => edit({ timeZone })} />}
      </div>
    </div>
  );
}
