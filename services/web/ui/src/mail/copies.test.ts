import assert from "node:assert/strict";
import { test } from "node:test";
import { isSameMessage, likelyCopies } from "./copies";

test("only emails with one Message-ID and one summary may be copies", () => {
  const email = { keywords: {}, messageId: ["1@x.test"], from: [], subject: "s", preview: "p", hasAttachment: false };
  const changes = [
    {},
    {},
    { preview: "q" },
    { keywords: { $draft: true as const } },
    { messageId: null },
    { messageId: null },
  ];
  const emails = changes.map((change, at) => ({ ...email, ...change, id: `E${at}` }));
  assert.deepEqual([...likelyCopies(emails)], [["E1", "E0"]]);
});

test("a copy may differ only in the fields that delivery changes", () => {
  const message = "From: a@x.test\r\nTo: b@x.test,\r\n c@x.test\r\n\r\nPay 1";
  const isSame = (other: string): boolean =>
    isSameMessage(Buffer.from(`Bcc: d@x.test\r\n${message}`), Buffer.from(other));
  assert.ok(isSame(`Received: by x\r\n\tfor y\r\n${message}\r\n`));
  for (const other of [message.replace("1", "2"), message.replace(" c@", " e@"), `Reply-To: e@x.test\r\n${message}`]) {
    assert.ok(!isSame(other), other);
  }
});
