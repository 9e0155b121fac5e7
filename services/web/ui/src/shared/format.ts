import { locale } from "./i18n";
import { learnPatterns, type Patterns, SHORT_FORMS, writeNumber, writeTime } from "./patterns";
import { clockAt, isMisread } from "./zone";

/** Unix milliseconds, or RFC 3339 text. */
type Time = number | string;

// A formatter takes much longer to create than to use.
const formatters = new Map<string, Intl.DateTimeFormat>();

export function formatTime(time: Time, options: Intl.DateTimeFormatOptions): string {
  const date = new Date(time);
  if (Number.isNaN(date.getTime())) return "";
  if (!options.timeZone && isMisread(date.getTime())) {
    return formatTime(clockAt(date.getTime()).getTime(), { ...options, timeZone: "UTC" });
  }
  const key = locale() + JSON.stringify(options);
  const formatter = formatters.get(key) ?? new Intl.DateTimeFormat(locale(), options);
  formatters.set(key, formatter);
  return formatter.format(date);
}

export function dateTime(time: Time): string {
  return formatTime(time, { dateStyle: "medium", timeStyle: "short" });
}

const PATTERNS_KEY = "postino.patterns.1";

function storedPatterns(): Patterns | undefined {
  try {
    return JSON.parse(localStorage.getItem(PATTERNS_KEY) ?? "");
  } catch {
    return undefined;
  }
}

let known = storedPatterns();
const patterns = (): Patterns | undefined => (known?.locale === locale() ? known : undefined);

/** Asks Intl for the patterns of the present locale, and keeps them for the next visit. */
export function refreshPatterns(): void {
  known = learnPatterns(locale());
  try {
    localStorage.setItem(PATTERNS_KEY, JSON.stringify(known ?? null));
  } catch {
    // The browser refuses storage, so the next visit uses Intl.
  }
}

const dayOf = (clock: Date): number => Math.floor(clock.getTime() / 86_400_000);

/** For lists: the time for today, the day for this year, and otherwise the date. */
export function shortTime(time: Time): string {
  const [date, now] = [clockAt(new Date(time).getTime()), clockAt(Date.now())];
  const form = dayOf(date) === dayOf(now) ? "time" : date.getUTCFullYear() === now.getUTCFullYear() ? "day" : "date";
  const own = patterns();
  return (own && writeTime(own, form, date)) ?? formatTime(time, SHORT_FORMS[form]);
}

let collator: Intl.Collator | undefined;

/** Numbers in names are ordered by value. The first collator of a page is slow to create. */
export function compareNames(a: string, b: string): number {
  collator ??= new Intl.Collator(undefined, { numeric: true });
  return collator.compare(a, b);
}

const sortKey = (name: string): string =>
  name
    .normalize("NFD")
    .toLowerCase()
    .replace(/[\u0300-\u036f]/g, "")
    .replace(/\d+/g, (digits) => digits.padStart(20, "0"));

/** Nearly the order of `compareNames`, without Intl. */
export function compareRoughly(a: string, b: string): number {
  const [first, second] = [sortKey(a), sortKey(b)];
  return Number(first > second) - Number(first < second);
}

export function count(value: number): string {
  const own = patterns();
  return (own && writeNumber(own, value)) ?? value.toLocaleString(locale());
}

export const GIB = 2 ** 30;

export function size(bytes: number): string {
  const units = ["B", "KiB", "MiB", "GiB", "TiB"];
  const power = Math.min(Math.floor(Math.log2(Math.max(bytes, 1)) / 10), units.length - 1);
  const value = bytes / 1024 ** power;
  return `${value.toLocaleString(locale(), { maximumFractionDigits: value < 10 ? 1 : 0 })} ${units[power]}`;
}
