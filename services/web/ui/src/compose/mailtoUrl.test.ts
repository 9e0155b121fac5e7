import assert from "node:assert/strict";
import { test } from "node:test";
import { parseMailto } from "./mailtoUrl";

test("a mailto URL gives recipients and text, and no file or hidden recipient", () => {
  assert.deepEqual(parseMailto("MAILTO:a+b@x.test?Subject=5%25+%&body=a%0Ab&attach=/notes.txt&bcc=c@x.test"), {
    kind: "new",
    to: [{ name: null, email: "a+b@x.test" }],
    cc: [],
    subject: "5%+%",
    text: "a\nb",
  });
  assert.equal(parseMailto("https://x.test/mailto:a@x.test"), undefined);
});
