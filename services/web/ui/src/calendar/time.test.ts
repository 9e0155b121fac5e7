import assert from "node:assert/strict";
import { test } from "node:test";
import { HOUR, isDate, lasting, monthStart, nextFree, weekStart } from "./time";

test("months and weeks start on the right day across a year's end", () => {
  assert.equal(monthStart("2026-12-31T00:00:00", 2), "2027-02-01T00:00:00");
  assert.equal(weekStart("2027-01-03T00:00:00", 1), "2026-12-28T00:00:00");
  assert.equal(weekStart("2027-01-03T00:00:00", 0), "2027-01-03T00:00:00");
});

test("a route's date must exist", () => {
  assert.deepEqual(["2028-02-29", "2027-02-29", "2027-13-01", "0002-01-01", ""].filter(isDate), ["2028-02-29"]);
});

test("the next free time skips busy periods, nights and the weekend", () => {
  const friday = lasting("2027-01-15T16:10:00", HOUR);
  const busy = [friday, lasting("2027-01-18T08:00:00", HOUR)];
  assert.deepEqual(nextFree(friday, busy, "2027-01-20T00:00:00"), lasting("2027-01-18T09:00:00", HOUR));
  assert.equal(nextFree(friday, busy, "2027-01-18T09:30:00"), undefined);
});
