import assert from "node:assert/strict";
import { test } from "node:test";
import { messageState } from "./outcome";

test("a message shows the most urgent outcome of its recipients", () => {
  const cases = [
    ["queued", ["delivered/inbox", "quarantined"], "quarantined"],
    ["queued", ["discarded/quarantine"], "deleted"],
    ["queued", ["cancelled/sender"], "cancelled"],
    ["delivered", ["delivered/junk"], "junk"],
    ["refused", [], "refused"],
  ] as const;
  for (const [state, given, expected] of cases) {
    const outcomes = given.map((text) => {
      const [outcome = "", detail] = text.split("/");
      return { recipient: "bob@example.org", outcome, detail };
    });
    assert.equal(messageState({ state, outcomes }), expected);
  }
});
