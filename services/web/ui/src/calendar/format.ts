import { formatTime } from "../shared/format";
import { locale } from "../shared/i18n";
import type { Local, Period } from "./api";
import { t } from "./messages";
import { type DayKind, parseNthDay, parseRule, untilDate, WEEKDAYS } from "./rule";
import { asUtc, DAY, HOUR, midnight, monthStart, plus, WEEK } from "./time";

type Options = Intl.DateTimeFormatOptions;

export const clock = (time: Local, options: Options): string => formatTime(`${time}Z`, { ...options, timeZone: "UTC" });

export const range = (first: Local, last: Local, options: Options): string =>
  new Intl.DateTimeFormat(locale(), { ...options, timeZone: "UTC" }).formatRange(asUtc(first), asUtc(last));

export const hours = ({ start, end }: Period): string => range(start, end, { timeStyle: "short" });

export function when({ start, end }: Period, isAllDay: boolean): string {
  if (isAllDay) return range(start, end > start ? plus(end, -1) : start, { dateStyle: "full" });
  return range(start, end, { dateStyle: "full", timeStyle: "short" });
}

export const titleOf = ({ title, isPrivate }: { title: string; isPrivate?: boolean }): string =>
  title || (isPrivate ? t.private : t.untitled);

/** Sunday is 0. Not every browser knows it. */
export function firstWeekday(): number {
  const known: Intl.Locale & { getWeekInfo?: () => { firstDay: number } } = new Intl.Locale(locale());
  return (known.getWeekInfo?.().firstDay ?? (known.region === "US" ? 7 : 1)) % 7;
}

const A_SUNDAY = "2023-01-01T00:00:00";

/** For a code such as "MO". */
export const weekdayName = (code: string, weekday: Options["weekday"] = "long"): string =>
  clock(plus(A_SUNDAY, WEEKDAYS.indexOf(code) * DAY), { weekday });

/** For a code such as "2TU". */
export const monthlyDay = (code: string): string => t.onNth(Number.parseInt(code, 10), weekdayName(code.slice(-2)));

export function describeRule(text: string, start: Local): string {
  const nthDay = parseNthDay(text);
  const rule = nthDay ?? parseRule(text, start);
  if (!rule) return t.customRule;
  const { FREQ, INTERVAL = "1", BYDAY, COUNT, UNTIL } = rule;
  const days = (codes: string): string =>
    t.onDays(new Intl.ListFormat(locale()).format(codes.split(",").map((code) => weekdayName(code))));
  return [
    INTERVAL === "1" ? t.frequencies[FREQ] : `${t.every(FREQ, Number(INTERVAL))} ${INTERVAL} ${t.units[FREQ]}`,
    BYDAY && ` ${days(BYDAY)}`,
    nthDay && ` ${t.onNth(nthDay.nth, t.dayKinds[nthDay.day as DayKind] ?? weekdayName(nthDay.day))}`,
    nthDay?.month && ` ${t.inMonth(clock(monthStart(A_SUNDAY, nthDay.month - 1), { month: "long" }))}`,
    COUNT && `, ${t.times(Number(COUNT))}`,
    UNTIL && `, ${t.until(clock(midnight(untilDate(UNTIL)), { dateStyle: "medium" }))}`,
  ].join("");
}

export function describeReminder(minutes: number): string {
  if (minutes === 0) return t.atStart;
  const units = Object.entries({ week: WEEK, day: DAY, hour: HOUR });
  const [unit, size] = units.find(([, size]) => minutes % size === 0) ?? ["minute", 1];
  const amount = Math.abs(minutes / size).toLocaleString(locale(), { style: "unit", unit, unitDisplay: "long" });
  return minutes > 0 ? t.before(amount) : t.after(amount);
}
