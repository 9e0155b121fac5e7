import { locale } from "../shared/i18n";

export const HOUR = 3_600_000;
export const DAY = 24 * HOUR;

/** Milliseconds in the largest unit that divides them, such as "14 days". */
export function duration(ms: number): string {
  const units = Object.entries({ day: DAY, hour: HOUR, minute: 60_000 });
  const [unit, length] = units.find(([, length]) => ms % length === 0) ?? ["second", 1000];
  return (ms / length).toLocaleString(locale(), { style: "unit", unit, unitDisplay: "long" });
}

/** Measured milliseconds, rounded in the largest unit that they reach, such as "3.5 sec". */
export function elapsed(ms: number): string {
  const units = Object.entries({ day: DAY, hour: HOUR, minute: 60_000, second: 1000 });
  const [unit, length] = units.find(([, length]) => ms >= length) ?? ["millisecond", 1];
  return (ms / length).toLocaleString(locale(), { style: "unit", unit, maximumFractionDigits: 1 });
}
