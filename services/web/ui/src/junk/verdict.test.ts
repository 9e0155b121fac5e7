import assert from "node:assert/strict";
import { test } from "node:test";
import { verdictOf } from "./verdict";

const spam = (value: string) => ({ name: "X-Postino-Spam", value });
const received = { name: "Received", value: " from a" };

test("the topmost verdict above our Received field counts", () => {
  const junk = spam(
    ' junk; score=0.97;\r\n\treasons=content,spf-fail;\r\n\ttokens="subject:cheap html:font body:cheap body:pills"',
  );
  assert.deepEqual(verdictOf([junk, received]), {
    isJunk: true,
    reasons: ["content", "spf-fail"],
    words: ["cheap", "pills"],
  });
  assert.equal(verdictOf([spam(" no; reasons=allowed-sender"), junk, received])?.isJunk, false);
  assert.equal(verdictOf([received, junk, received]), undefined);
  assert.equal(verdictOf([junk]), undefined);
});

test("a token cannot add a reason", () => {
  assert.deepEqual(verdictOf([spam(' junk; tokens="; reasons=blocked-sender"'), received])?.reasons, []);
});
