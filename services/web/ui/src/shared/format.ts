import { locale } from "./i18n";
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

const dayOf = (clock: Date): number => Math.floor(clock.getTime() / 86_400_000);

/** For lists: the time for today, the day for this year, and otherwise the date. */
export function shortTime(time: Time): string {
  const [date, now] = [clockAt(new Date(time).getTime()), clockAt(Date.now())];
  if (dayOf(date) === dayOf(now)) return formatTime(time, { timeStyle: "short" });
  if (date.getUTCFullYear() === now.getUTCFullYear()) return formatTime(time, { month: "short", day: "numeric" });
  return formatTime(time, { dateStyle: "short" });
}

let collator: Intl.Collator | undefined;

/** Numbers in names are ordered by value. The first collator of a page is slow to create. */
export function compareNames(a: string, b: string): number {
  collator ??= new Intl.Collator(undefined, { numeric: true });
  return collator.compare(a, b);
}

export function count(value: number): string {
  // These need no separator, and the first number format of a page is slow to create.
  return Number.isInteger(value) && value < 1000 && value >= 0 ? String(value) : value.toLocaleString(locale());
}

export function size(bytes: number): string {
  const units = ["B", "KiB", "MiB", "GiB", "TiB"];
  const power = Math.min(Math.floor(Math.log2(Math.max(bytes, 1)) / 10), units.length - 1);
  const value = bytes / 1024 ** power;
  return `${value.toLocaleString(locale(), { maximumFractionDigits: value < 10 ? 1 : 0 })} ${units[power]}`;
}
