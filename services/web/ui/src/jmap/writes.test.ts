import assert from "node:assert/strict";
import { test } from "node:test";
import { asFirst, failuresOf, type Invocation, withoutRefiling } from "./writes";

test("a repeat fails only with errors that the first request cannot have caused harmlessly", () => {
  const exists = { notCreated: { m: { type: "alreadyExists", existingId: "7" } } };
  const known: [method: string, name: string, result: object, failures: number][] = [
    ["Mailbox/set", "Mailbox/set", exists, 0],
    ["ContactCard/set", "ContactCard/set", exists, 0],
    ["SieveScript/set", "SieveScript/set", exists, 1],
    ["Identity/set", "Identity/set", { notDestroyed: { a: { type: "notFound" }, b: { type: "forbidden" } } }, 1],
    ["AgendaEvent/destroy", "error", { type: "notFound" }, 0],
    ["AgendaEvent/update", "error", { type: "notFound" }, 1],
    ["AgendaEvent/update", "error", { type: "stateMismatch" }, 1],
  ];
  for (const [method, name, result, failures] of known) {
    assert.equal(failuresOf([asFirst(method, [name, result, "0"])]).length, failures, method);
  }
  assert.deepEqual(asFirst("Mailbox/set", ["Mailbox/set", exists, "0"])[1], {
    created: { m: { id: "7" } },
    notCreated: {},
  });
});

test("a repeated submission has filed its email already", () => {
  const superseded: Invocation = ["error", { type: "superseded" }, "0"];
  assert.equal(
    failuresOf(withoutRefiling([["EmailSubmission/set", { created: { s: {} } }, "0"], superseded])).length,
    0,
  );
  assert.equal(failuresOf(withoutRefiling([superseded])).length, 1);
});
