// A page's first use of Intl loads the locale data, which takes a sixth of the time to open the inbox. So the list
// writes dates and numbers from patterns that Intl gave at an earlier visit.

export const SHORT_FORMS = {
  time: { timeStyle: "short" },
  day: { month: "short", day: "numeric" },
  date: { dateStyle: "short" },
} as const satisfies Record<string, Intl.DateTimeFormatOptions>;

export type ShortForm = keyof typeof SHORT_FORMS;

/** `time` has a pattern for each hour, `day` and `date` for each month, and `number` for each count of digits. */
export interface Patterns extends Record<ShortForm | "number", string[]> {
  locale: string;
}

const MOST_DIGITS = 9;
const range = (length: number): number[] => Array.from({ length }, (_, at) => at);

/** Undefined for a locale with other digits or another calendar. */
export function learnPatterns(locale: string): Patterns | undefined {
  const { calendar, numberingSystem } = new Intl.DateTimeFormat(locale).resolvedOptions();
  if (calendar !== "gregory" || numberingSystem !== "latn") return undefined;
  const learn = (form: ShortForm, samples: number[]): string[] => {
    const format = new Intl.DateTimeFormat(locale, { ...SHORT_FORMS[form], timeZone: "UTC" });
    // V8 has other spaces in `format` than in its parts, so the parts only give the positions.
    return samples.map((sample) => {
      const text = format.format(sample);
      let end = 0;
      const parts = format.formatToParts(sample).map(({ type, value: { length } }) => {
        end += length;
        return ["minute", "day", "year"].includes(type) ? `{${type}${length}}` : text.slice(end - length, end);
      });
      return parts.join("");
    });
  };
  const hours = range(24).map((hour) => Date.UTC(2027, 0, 1, hour, 1));
  const months = range(12).map((month) => Date.UTC(2027, month, 1));
  const numbers = new Intl.NumberFormat(locale);
  const number = range(MOST_DIGITS + 1).map((digits) => numbers.format(10 ** digits - 1));
  return { locale, time: learn("time", hours), day: learn("day", months), date: learn("date", months), number };
}

/** `clock` has the user's time in its UTC fields. Undefined if there is no pattern for it. */
export function writeTime(patterns: Patterns, form: ShortForm, clock: Date): string | undefined {
  const year = clock.getUTCFullYear();
  if (!(year >= 1900 && year <= 9999)) return undefined;
  const pattern = patterns[form][form === "time" ? clock.getUTCHours() : clock.getUTCMonth()];
  return pattern?.replace(/\{(\w+)(\d)\}/g, (_, field: string, width: string) => {
    const value = field === "minute" ? clock.getUTCMinutes() : field === "day" ? clock.getUTCDate() : year;
    return String(width === "2" ? value % 100 : value).padStart(Number(width), "0");
  });
}

/** Undefined if there is no pattern for it. */
export function writeNumber(patterns: Patterns, value: number): string | undefined {
  if (!Number.isInteger(value) || value < 0) return undefined;
  const digits = [...String(value)];
  return value < 10 ** MOST_DIGITS
    ? patterns.number[digits.length]?.replace(/9/g, () => digits.shift() ?? "")
    : undefined;
}
