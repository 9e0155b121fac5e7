import assert from "node:assert/strict";
import { test } from "node:test";
import { isRemote, placeholder } from "./remote";

test("only an image on the web is kept, and its placeholder takes only numbers from it", () => {
  assert.deepEqual(["HTTPS://x.test/a", "http://x.test/a", "/jmap/a", "file:///a"].map(isRemote), [
    true,
    true,
    false,
    false,
  ]);
  assert.match(decodeURIComponent(placeholder("200px", '1"><a')), /width="200" height="64"/);
});
