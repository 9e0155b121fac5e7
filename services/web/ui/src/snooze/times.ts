export type Preset = "later" | "tomorrow" | "weekend" | "nextWeek";

/** The times that are offered, in the browser's time zone. */
export function presets(now: Date): [Preset, Date][] {
  const at = (days: number, hour: number): Date =>
    new Date(now.getFullYear(), now.getMonth(), now.getDate() + days, hour);
  // Monday is 0.
  const weekday = (now.getDay() + 6) % 7;
  const all: [Preset, Date, boolean][] = [
    ["later", at(0, 18), now.getHours() < 17],
    ["tomorrow", at(1, 8), true],
    ["weekend", at(5 - weekday, 8), weekday < 4],
    ["nextWeek", at(7 - weekday, 8), weekday < 6],
  ];
  return all.filter(([, , isOffered]) => isOffered).map(([name, time]) => [name, time]);
}
