import type { JSX } from "preact";
import { Choice, optionsOf } from "../../settings/Choice";
import { Button } from "../../shared/Button";
import { Field } from "../../shared/Field";
import type { Local } from "../api";
import { clock, describeRule, firstWeekday, monthlyDay, weekdayName } from "../format";
import { t as events } from "../messages";
import {
  dayCode,
  type Frequency,
  monthlyDays,
  parseNthDay,
  parseRule,
  type Rule,
  untilDate,
  WEEKDAYS,
  writeRule,
} from "../rule";
import { DAY, dateOf, monthStart, plus } from "../time";
import { type Part, ValueInput } from "./inputs";
import { t } from "./messages";

interface Props {
  rule: Rule;
  start: Local;
  set: (parts: Partial<Rule>) => void;
}

/** The start's own day cannot be turned off: RFC 5545 section 3.8.5.3 leaves such a series undefined. */
function Weekdays({ rule, start, set }: Props): JSX.Element {
  const own = dayCode(start);
  const chosen = rule.BYDAY?.split(",") ?? [own];
  const week = [...WEEKDAYS.slice(firstWeekday()), ...WEEKDAYS.slice(0, firstWeekday())];
  const toggle = (code: string): void =>
    set({ BYDAY: week.filter((day) => day === own || chosen.includes(day) !== (day === code)).join() });
  return (
    <fieldset class="toggles event-weekdays" aria-label={t.repeatOn}>
      {week.map((code) => (
        <Button
          key={code}
          title={weekdayName(code)}
          aria-pressed={chosen.includes(code)}
          aria-disabled={code === own}
          onClick={() => toggle(code)}
        >
          {weekdayName(code, "short")}
        </Button>
      ))}
    </fieldset>
  );
}

function MonthDay({ rule: { BYDAY = "" }, start, set }: Props): JSX.Element {
  const options = [...new Set(["", ...monthlyDays(start), BYDAY])].map(
    (code) => [code, code ? monthlyDay(code) : t.onDay(clock(start, { day: "numeric" }))] as const,
  );
  return <Choice aria-label={t.repeatOn} value={BYDAY} options={options} onChange={(BYDAY) => set({ BYDAY })} />;
}

function Ending({ rule: { COUNT, UNTIL }, start, set }: Props): JSX.Element {
  const until = (time: string) => ({ UNTIL: dateOf(time).replaceAll("-", "") });
  const defaults = { never: {}, count: { COUNT: "10" }, until: until(plus(monthStart(start, 3), -DAY)) };
  return (
    <div class="row">
      <Choice
        aria-label={t.ending}
        value={COUNT ? "count" : UNTIL ? "until" : "never"}
        options={optionsOf(t.endings)}
        onChange={(kind) => set({ COUNT: undefined, UNTIL: undefined, ...defaults[kind] })}
      />
      {COUNT && <ValueInput kind="number" label={t.endings.count} value={COUNT} onChange={(COUNT) => set({ COUNT })} />}
      {UNTIL && (
        <ValueInput
          kind="date"
          label={t.endings.until}
          min={dateOf(start)}
          value={untilDate(UNTIL)}
          onChange={(date) => set(until(date))}
        />
      )}
    </div>
  );
}

export function Repetition({ fields: { rule: text, start }, edit }: Part): JSX.Element {
  const rule = text ? parseRule(text, start) : undefined;
  const set = (parts: Partial<Rule>): void => edit({ rule: writeRule({ FREQ: "DAILY", ...rule, ...parts }) });
  const chosen = rule?.FREQ ?? (text ? "custom" : "never");
  const options = optionsOf({ never: t.once, ...events.frequencies, custom: events.customRule });
  function choose(FREQ: Frequency | "never" | "custom"): void {
    if (FREQ === "never") edit({ rule: null });
    else if (FREQ !== "custom") set({ FREQ, BYDAY: undefined });
  }
  return (
    <div class="event-group">
      <Field
        label={events.repeat}
        hint={text && !rule ? (parseNthDay(text) ? describeRule(text, start) : text) : undefined}
      >
        {(field) => (
          <Choice
            {...field}
            value={chosen}
            options={options.filter(([kind]) => kind !== "custom" || kind === chosen)}
            onChange={choose}
          />
        )}
      </Field>
      {rule && (
        <>
          <div class="row">
            <span>{events.every(rule.FREQ, Number(rule.INTERVAL ?? 1))}</span>
            <ValueInput
              kind="number"
              label={t.interval}
              value={rule.INTERVAL ?? "1"}
              onChange={(INTERVAL) => set({ INTERVAL })}
            />
            <span>{(Number(rule.INTERVAL) > 1 ? events.units : t.unit)[rule.FREQ]}</span>
            {rule.FREQ === "MONTHLY" && <MonthDay rule={rule} start={start} set={set} />}
          </div>
          {rule.FREQ === "WEEKLY" && <Weekdays rule={rule} start={start} set={set} />}
          <Ending rule={rule} start={start} set={set} />
        </>
      )}
    </div>
  );
}
