import type { ComponentChildren, JSX } from "preact";
import { isValid } from "../../compose/addresses";
import { chunks } from "../../mail/emails";
import { Badge } from "../../shared/Status";
import { agenda, type Conflicts, type Local, type Period, type Person, type Zone } from "../api";
import { clock, hours } from "../format";
import { DAY, HOUR, lasting, lengthOf, midnight, overlaps, plus, WORKING_HOURS } from "../time";
import { MAX_PER_CALL } from "./conflicts";
import { t } from "./messages";

/** The style sheet draws as many columns. */
const MARKS = 6;
const TONES = { free: "success", busy: "danger", unknown: "info", invalid: "danger" } as const;

/** By address. It lacks those whose calendars the user may not see. */
type Busy = Map<string, Period[]>;
type Dates = Conflicts & { checked: number };

export async function loadBusy(
  all: string[],
  given: Period & { timeZone: Zone; ignoreId: string | null },
): Promise<Busy> {
  const found: Busy = new Map();
  for (const emails of chunks(all, MAX_PER_CALL)) {
    const { list } = await agenda("Agenda/freeBusy", { ...given, emails });
    for (const [at, { busy }] of list.entries()) {
      if (busy) found.set(emails[at] ?? "", busy);
    }
  }
  return found;
}

export const datesLabel = (dates: Dates | undefined): string | undefined =>
  dates?.count ? t.busyOn(dates.count, dates.checked) : undefined;

export function stateOf(busy: Period[] | undefined, wanted: Period): keyof typeof TONES {
  if (!busy) return "unknown";
  return busy.some((other) => overlaps(other, wanted)) ? "busy" : "free";
}

/** Twelve hours of the day if the event fits them, and otherwise all. */
function scaleOf({ start, end }: Period): Period {
  const daytime = lasting(plus(midnight(start), WORKING_HOURS.start), 12 * HOUR);
  return start >= daytime.start && end <= daytime.end ? daytime : lasting(midnight(start), DAY);
}

export function HourScale({ wanted }: { wanted: Period }): JSX.Element {
  const scale = scaleOf(wanted);
  const marks = Array.from({ length: MARKS }, (_, at) => plus(scale.start, (at * lengthOf(scale)) / MARKS));
  return (
    <div class="availability-hours muted" aria-hidden>
      {marks.map((time) => (
        <small key={time}>{clock(time, { timeStyle: "short" })}</small>
      ))}
    </div>
  );
}

interface Props {
  person: Person;
  busy: Period[] | undefined;
  isLoading: boolean;
  /** Of a series. */
  dates?: Dates;
  wanted: Period;
  children?: ComponentChildren;
}

/** A person's day as a bar, with the event's time marked. */
export function Availability({ person, busy, isLoading, dates, wanted, children }: Props): JSX.Element {
  const [scale, taken] = [scaleOf(wanted), datesLabel(dates)];
  const state = isValid(person) ? stateOf(busy, wanted) : "invalid";
  const percent = (end: Local): number => Math.min(Math.max(lengthOf({ ...scale, end }) / lengthOf(scale), 0), 1) * 100;
  const place = ({ start, end }: Period) => ({ left: `${percent(start)}%`, right: `${100 - percent(end)}%` });
  return (
    <li>
      <div class="row">
        <bdi class="truncate" title={person.email}>
          {person.name || person.email}
        </bdi>
        {!isLoading && <Badge tone={TONES[taken ? "busy" : state]}>{taken ?? t.states[state]}</Badge>}
        {children}
      </div>
      <div class="availability-bar">
        {busy
          ?.filter((period) => overlaps(period, scale))
          .map((period) => (
            <span
              key={period.start + period.end}
              role="img"
              title={`${t.states.busy}: ${hours(period)}`}
              style={place(period)}
            />
          ))}
        <span class="is-wanted" style={place(wanted)} />
      </div>
      {dates && taken && (
        <p class="availability-dates">
          {dates.starts.map((start) => clock(start, { dateStyle: "medium" })).join(" · ")}
          {dates.count > dates.starts.length && " …"}
        </p>
      )}
    </li>
  );
}
