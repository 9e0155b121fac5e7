// The recurrence rules (RFC 5545 section 3.3.10) that the editor can show. It leaves any other rule as it is.
import type { Local } from "./api";
import { asUtc, dateOf, monthStart, plus, WEEK, weekdayOf } from "./time";

export const FREQUENCIES = ["DAILY", "WEEKLY", "MONTHLY", "YEARLY"] as const;
export type Frequency = (typeof FREQUENCIES)[number];
export const WEEKDAYS = ["SU", "MO", "TU", "WE", "TH", "FR", "SA"];

export interface Rule {
  FREQ: Frequency;
  INTERVAL?: string;
  BYDAY?: string;
  COUNT?: string;
  UNTIL?: string;
  WKST?: string;
}

const NAME = `(?:${WEEKDAYS.join("|")})`;
const DAYS: Partial<Record<Frequency, RegExp>> = {
  WEEKLY: new RegExp(`^${NAME}(?:,${NAME})*$`),
  MONTHLY: new RegExp(`^(?:[1-4]|-1)${NAME}$`),
};

/** Undefined if the editor cannot show the rule. */
export function parseRule(text: string, start: Local): Rule | undefined {
  const parts: Record<string, string> = Object.fromEntries(text.split(";").map((part) => part.split("=")));
  const { FREQ: name, INTERVAL, BYDAY, COUNT, UNTIL, WKST, ...others } = parts;
  const FREQ = FREQUENCIES.find((known) => known === name);
  if (!FREQ || (BYDAY && !DAYS[FREQ]?.test(BYDAY))) return undefined;
  // Outlook spells out what the start implies.
  const date = asUtc(start);
  const implied: Record<string, number | false> = {
    BYMONTH: FREQ === "YEARLY" && date.getUTCMonth() + 1,
    BYMONTHDAY: !BYDAY && (FREQ === "MONTHLY" || "BYMONTH" in others) && date.getUTCDate(),
  };
  const isPlain = Object.entries(others).every(([part, value]) => implied[part] === Number(value));
  return isPlain ? { FREQ, INTERVAL, BYDAY, COUNT, UNTIL, WKST } : undefined;
}

export const writeRule = (rule: Rule): string =>
  Object.entries(rule)
    .flatMap(([part, value]) => (value ? `${part}=${value}` : []))
    .join(";");

export const dayCode = (time: Local): string => WEEKDAYS[weekdayOf(time)] ?? "";
export const untilDate = (until: string): string => until.replace(/^(\d{4})(\d\d)(\d\d).*/, "$1-$2-$3");

/** The BYDAY values of a monthly rule that include this day, such as "4TU" and "-1TU". */
export function monthlyDays(start: Local): string[] {
  const nth = Math.ceil(asUtc(start).getUTCDate() / 7);
  const isLast = plus(start, WEEK) >= monthStart(start, 1);
  return [...(nth < 5 ? [nth] : []), ...(isLast ? [-1] : [])].map((place) => place + dayCode(start));
}

/** The rule after the start has moved to another day, which it must include. */
export function followStart(text: string, from: Local, to: Local): string {
  const rule = parseRule(text, from);
  if (!rule || dateOf(from) === dateOf(to)) return text;
  if (!rule.BYDAY) return parseRule(text, to) ? text : writeRule(rule);
  const fitting = rule.FREQ === "MONTHLY" ? monthlyDays(to) : [dayCode(to)];
  const days = rule.BYDAY.split(",");
  if (days.some((day) => fitting.includes(day))) return text;
  const kept = rule.FREQ === "MONTHLY" ? [] : days.filter((day) => day !== dayCode(from));
  return writeRule({ ...rule, BYDAY: [...kept, fitting[0]].join() });
}

/** What the server makes of a stored series that moves as a whole: each of its weekdays moves. */
export function moveSeries(text: string, from: Local, to: Local): string {
  const rule = parseRule(text, from);
  if (rule?.FREQ !== "WEEKLY") return followStart(text, from, to);
  const moved = (day: string) => WEEKDAYS.at((WEEKDAYS.indexOf(day) + weekdayOf(to) - weekdayOf(from)) % 7);
  return writeRule({ ...rule, BYDAY: rule.BYDAY?.split(",").map(moved).join() });
}
