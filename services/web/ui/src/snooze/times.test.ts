import assert from "node:assert/strict";
import { test } from "node:test";
import { presets } from "./times";

test("each offered time is in the future, and is offered once", () => {
  const offered = (day: number, hour: number): string[] =>
    presets(new Date(2026, 2, day, hour)).map(([name, time]) => `${name} ${time.getDate()} ${time.getHours()}`);
  // A Wednesday, a Friday, and a Sunday on which clocks change in Europe.
  assert.deepEqual(offered(25, 9), ["later 25 18", "tomorrow 26 8", "weekend 28 8", "nextWeek 30 8"]);
  assert.deepEqual(offered(27, 17), ["tomorrow 28 8", "nextWeek 30 8"]);
  assert.deepEqual(offered(29, 23), ["tomorrow 30 8"]);
});
