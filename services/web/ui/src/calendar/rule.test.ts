import assert from "node:assert/strict";
import { test } from "node:test";
import { followStart, monthlyDays, moveSeries, parseNthDay, parseRule, writeRule } from "./rule";

/** January 2027 starts on a Friday. */
const day = (number: number): string => `2027-01-${number}T09:00:00`;

function rewritten(text: string): string | undefined {
  const rule = parseRule(text, day(12));
  return rule && writeRule(rule);
}

test("the editor shows a rule only if it keeps its meaning", () => {
  for (const text of ["FREQ=WEEKLY;INTERVAL=2;BYDAY=TU,SU;COUNT=4;WKST=SU", "FREQ=MONTHLY;BYDAY=2TU;UNTIL=20280101"]) {
    assert.equal(rewritten(text), text);
  }
  assert.equal(rewritten("FREQ=YEARLY;BYMONTHDAY=12;BYMONTH=1"), "FREQ=YEARLY");
  const others = ["HOURLY", "YEARLY;BYMONTHDAY=12", "MONTHLY;BYMONTHDAY=12,13", "MONTHLY;BYDAY=TU", "DAILY;BYHOUR=0"];
  for (const text of others) assert.equal(rewritten(`FREQ=${text}`), undefined, text);
});

test("a weekday is the nth of its month, the last, or both", () => {
  assert.deepEqual([24, 25, 29].map(day).map(monthlyDays), [["4SU"], ["4MO", "-1MO"], ["-1FR"]]);
});

test("a rule follows its start to another day", () => {
  const cases = {
    "WEEKLY;BYDAY=TU,FR": "WEEKLY;BYDAY=FR,WE",
    "WEEKLY;BYDAY=TU,WE": "WEEKLY;BYDAY=TU,WE",
    "MONTHLY;BYDAY=2TU": "MONTHLY;BYDAY=3WE",
    "MONTHLY;BYMONTHDAY=12": "MONTHLY",
  };
  for (const [old, moved] of Object.entries(cases)) {
    assert.equal(followStart(`FREQ=${old}`, day(12), day(20)), `FREQ=${moved}`);
  }
});

test("a stored series moves all its weekdays", () => {
  assert.equal(moveSeries("FREQ=WEEKLY;BYDAY=SU,TU", day(12), day(11)), "FREQ=WEEKLY;BYDAY=SA,MO");
});

test("a day is read by its position in the month", () => {
  assert.equal(rewritten("FREQ=MONTHLY;BYDAY=TH;BYSETPOS=1"), "FREQ=MONTHLY;BYDAY=1TH");
  assert.equal(rewritten("FREQ=MONTHLY;BYDAY=TH;BYSETPOS=1,3"), undefined);
  const cases = {
    "MONTHLY;BYDAY=TH;BYSETPOS=-1": "-1 TH",
    "MONTHLY;BYDAY=MO,TU,WE,TH,FR;BYSETPOS=-1": "-1 weekday",
    "MONTHLY;BYDAY=SU,SA;BYSETPOS=2": "2 weekend",
    "MONTHLY;BYMONTHDAY=-1": "-1 day",
    "YEARLY;BYDAY=TH;BYMONTH=11;BYSETPOS=4": "4 TH 11",
    "YEARLY;BYDAY=+4TH;BYMONTH=11": "4 TH 11",
    "YEARLY;BYDAY=4TH": undefined,
    "MONTHLY;BYDAY=MO,TU;BYSETPOS=1": undefined,
    "MONTHLY;BYDAY=TH;BYSETPOS=-2": undefined,
  };
  for (const [text, expected] of Object.entries(cases)) {
    const found = parseNthDay(`FREQ=${text}`);
    assert.equal(found && `${found.nth} ${found.day} ${found.month ?? ""}`.trim(), expected, text);
  }
});
