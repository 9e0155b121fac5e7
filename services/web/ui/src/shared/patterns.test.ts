import assert from "node:assert/strict";
import { test } from "node:test";
import { learnPatterns, SHORT_FORMS, type ShortForm, writeNumber, writeTime } from "./patterns";

const LOCALES = "en en-GB en-IN en-CA en-ZA it it-CH de de-CH fr fr-CA es es-MX".split(" ");

test("patterns write what Intl writes", () => {
  for (const locale of LOCALES) {
    const patterns = learnPatterns(locale);
    assert.ok(patterns, locale);
    for (const form of Object.keys(SHORT_FORMS) as ShortForm[]) {
      const format = new Intl.DateTimeFormat(locale, { ...SHORT_FORMS[form], timeZone: "UTC" });
      for (let step = 0; step < 400; step++) {
        const clock = new Date(step * 5_000_460_000);
        assert.equal(writeTime(patterns, form, clock), format.format(clock), locale);
      }
    }
    for (const value of [0, 9, 999, 1000, 9909, 10_000, 123_456, 1_234_567, 999_999_999]) {
      assert.equal(writeNumber(patterns, value), value.toLocaleString(locale));
    }
  }
});

test("other values are left to Intl", () => {
  assert.equal(learnPatterns("en-u-ca-buddhist"), undefined);
  assert.equal(learnPatterns("en-u-nu-arab"), undefined);
  const patterns = learnPatterns("en");
  assert.ok(patterns);
  for (const value of [-1, 1.5, 1e9, Number.NaN]) assert.equal(writeNumber(patterns, value), undefined);
  for (const time of ["0099-01-01", "invalid"]) assert.equal(writeTime(patterns, "date", new Date(time)), undefined);
});
