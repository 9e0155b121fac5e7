import { locale } from "../shared/i18n";

const UNITS = { day: 86_400, hour: 3600, minute: 60 };

/** The recovery period in the largest unit that divides it, such as "14 days". */
export function periodText(seconds: number): string {
  const [unit, length] = Object.entries(UNITS).find(([, length]) => seconds % length === 0) ?? ["second", 1];
  return (seconds / length).toLocaleString(locale(), { style: "unit", unit, unitDisplay: "long" });
}
