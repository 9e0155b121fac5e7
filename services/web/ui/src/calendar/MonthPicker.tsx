import { ChevronLeft, ChevronRight } from "lucide-preact";
import type { JSX } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { IconButton } from "../shared/Button";
import { clock, firstWeekday } from "./format";
import { t } from "./messages";
import { DAYS_IN, showDay, shownDay } from "./route";
import { DAY, monthStart, plus, today, WEEK, weekStart } from "./time";

/** A small month that chooses the shown day. It is one tab stop, and the arrow keys move within it. */
export function MonthPicker(): JSX.Element {
  const [cursor, setCursor] = useState(shownDay.value);
  useLayoutEffect(() => setCursor(shownDay.value), [shownDay.value]);
  const root = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => {
    if (root.current?.matches(":focus-within")) root.current.querySelector<HTMLElement>("[tabindex='0']")?.focus();
  }, [cursor]);
  const month = monthStart(cursor);
  const first = weekStart(month, firstWeekday());
  const days = Array.from({ length: DAYS_IN.month }, (_, at) => plus(first, at * DAY));
  function onKeyDown(event: KeyboardEvent): void {
    const step = { ArrowLeft: -DAY, ArrowRight: DAY, ArrowUp: -WEEK, ArrowDown: WEEK }[event.key];
    if (!step) return;
    event.preventDefault();
    setCursor(plus(cursor, step));
  }
  return (
    <div class="month-picker">
      <div class="row">
        <strong>{clock(month, { month: "long", year: "numeric" })}</strong>
        <IconButton icon={ChevronLeft} label={t.previousMonth} onClick={() => setCursor(monthStart(month, -1))} />
        <IconButton icon={ChevronRight} label={t.nextMonth} onClick={() => setCursor(monthStart(month, 1))} />
      </div>
      <div ref={root} class="month-days">
        {days.slice(0, 7).map((day) => (
          <span key={day} class="muted" aria-hidden>
            {clock(day, { weekday: "narrow" })}
          </span>
        ))}
        {days.map((day, at) => (
          <button
            key={at}
            type="button"
            class={monthStart(day) === month ? undefined : "muted"}
            tabIndex={day === cursor ? 0 : -1}
            aria-label={clock(day, { dateStyle: "full" })}
            aria-current={day === today() ? "date" : undefined}
            aria-pressed={day === shownDay.value}
            onKeyDown={onKeyDown}
            onClick={() => showDay(day)}
          >
            {clock(day, { day: "numeric" })}
          </button>
        ))}
      </div>
    </div>
  );
}
