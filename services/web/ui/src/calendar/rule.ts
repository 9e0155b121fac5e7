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

function partsOf(text: string): Record<string, string> {
  const parts: Record<string, string> = Object.fromEntries(text.split(";").map((part) => part.split("=")));
  const { BYSETPOS, ...others } = parts;
  // Outlook writes "1TH" as a position among the Thursdays.
  const isNth = BYSETPOS && parts.FREQ === "MONTHLY" && WEEKDAYS.includes(parts.BYDAY ?? "") && !parts.BYMONTHDAY;
  return isNth ? { ...others, BYDAY: `${Number(BYSETPOS)}${parts.BYDAY}` } : parts;
}

const DAY_KINDS = { day: WEEKDAYS, weekday: WEEKDAYS.slice(1, 6), weekend: ["SA", "SU"] };
export type DayKind = keyof typeof DAY_KINDS;

/** One day of a month by its position, such as the last weekday. `day` is a kind, or a code such as "TH". */
export function parseNthDay(text: string): (Rule & { nth: number; day: string; month?: number }) | undefined {
  const { FREQ, INTERVAL, COUNT, UNTIL, WKST: _, BYMONTH, BYDAY, BYSETPOS, BYMONTHDAY, ...others } = partsOf(text);
  if (Object.keys(others).length > 0 || (FREQ !== "MONTHLY" && FREQ !== "YEARLY")) return undefined;
  if (FREQ === "YEARLY" ? !/^(?:0?[1-9]|1[0-2])$/.test(BYMONTH ?? "") : BYMONTH) return undefined;
  if (BYMONTHDAY && (BYMONTHDAY !== "-1" || BYDAY || BYSETPOS)) return undefined;
  const [, own, codes = ""] = /^([+-]?\d)?(.*)$/.exec(BYDAY ?? "") ?? [];
  const sorted = codes.split(",").sort().join();
  const kind = Object.entries(DAY_KINDS).find(([, days]) => days.toSorted().join() === sorted)?.[0];
  const day = BYMONTHDAY ? "day" : WEEKDAYS.includes(codes) ? codes : !own && kind;
  const nth = Number(BYMONTHDAY ?? own ?? BYSETPOS);
  if (!day || (own && BYSETPOS) || ![1, 2, 3, 4, -1].includes(nth)) return undefined;
  return { FREQ, INTERVAL, COUNT, UNTIL, nth, day, month: BYMONTH ? Number(BYMONTH) : undefined };
}

/** Undefined if the editor cannot show the rule. */
export function parseRule(text: string, start: Local): Rule | undefined {
  const { FREQ: name, INTERVAL, BYDAY, COUNT, UNTIL, WKST, ...others } = partsOf(text);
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
