import assert from "node:assert/strict";
import { test } from "node:test";
import { holdSeconds, releaseTime, remainingMs } from "./holds";

test("the holds of consecutive messages end at least a second apart", () => {
  for (const undoSeconds of [0, 10]) {
    let end = 0;
    const holds = [50_000, 50_020, 50_900, 90_000].map((now) => {
      const seconds = holdSeconds(undoSeconds, end, now);
      assert.ok(now + seconds * 1000 >= end + 1000);
      end = now + seconds * 1000;
      return seconds - undoSeconds;
    });
    assert.deepEqual(holds, [0, 1, 2, 0]);
  }
  assert.equal(holdSeconds(10, 3_600_000, 0), 10, "the clock was set back");
});

test("messages that are scheduled for one minute keep their order", () => {
  assert.equal(releaseTime(60_000, [59_500, 120_000]), 60_000);
  assert.equal(releaseTime(60_000, [62_000, 60_000]), 63_000);
});

test("a late answer shortens the rest of a hold, whatever the server's clock says", () => {
  const rest = (sendAt: number): number => remainingMs({ seconds: 10, startedAt: 0, sendAt }, 7000);
  assert.equal(rest(10_000), 3000, "the answer was late");
  assert.equal(rest(16_000), 9000, "the request was late");
  for (const wrong of [-3_600_000, 3_600_000, Number.NaN]) assert.equal(rest(wrong), 3000);
});
