import assert from "node:assert/strict";
import { test } from "node:test";
import { SENT_BY, sentBy } from "./sentBy";

test("only the server's field names the delegate", () => {
  const [field, received] = [
    { name: SENT_BY, value: " bob@x.test" },
    { name: "Received", value: " by x" },
  ];
  assert.equal(sentBy([field, received]), "bob@x.test");
  for (const headers of [[received, field], [field], [received]]) assert.equal(sentBy(headers), undefined);
});
