import assert from "node:assert/strict";
import { test } from "node:test";
import { parseSearch } from "./search";

const folders = {
  find: (name: string) => (name === "my work" ? "M1" : undefined),
  findKeywords: (name: string) => ({ Red: ["red"], "My Work": ["my_work"] })[name] ?? [],
  hidden: [],
  addresses: ["a@x.test", "b@x.test"],
  now: Date.UTC(2026, 2, 10, 12, 0, 0, 5),
};
const and = (...conditions: object[]) => ({ operator: "AND", conditions });
const or = (...conditions: object[]) => ({ operator: "OR", conditions });
const not = (condition: object) => ({ operator: "NOT", conditions: [condition] });

test("terms become conditions", () => {
  const known: [string, object][] = [
    ["", {}],
    ["a b", and({ text: "a" }, { text: "b" })],
    ['"a b"', { text: '"a b"' }],
    ['"not closed', { text: '"not closed"' }],
    ["l'anno", { text: `"l'anno"` }],
    ['From:bob subject:"a b"', and({ from: "bob" }, { subject: '"a b"' })],
    ["-to:bob -x e-mail", and(not({ to: "bob" }), not({ text: "x" }), { text: "e-mail" })],
    ["https://remote.test/a re:", and({ text: "https://remote.test/a" }, { text: "re:" })],
    ["has:attachment is:unread", and({ hasAttachment: true }, { notKeyword: "$seen" })],
    ['in:"My Work" is:starred', and({ inMailbox: "M1" }, { hasKeyword: "$flagged" })],
    ["larger:1.5M smaller:2048", and({ minSize: 1_572_864 }, { maxSize: 2048 })],
    ["a OR b c", and({ operator: "OR", conditions: [{ text: "a" }, { text: "b" }] }, { text: "c" })],
    ["Contract AND price", and({ text: "Contract" }, { text: "price" })],
    ['a and "AND" NOT b', and({ text: "a" }, { text: "and" }, { text: "AND" }, not({ text: "b" }))],
    ["(a AND -b) OR c", or(and({ text: "a" }, not({ text: "b" })), { text: "c" })],
    ['filename:pdf -filename:"a b"', and({ attachmentName: "pdf" }, not({ attachmentName: '"a b"' }))],
    ["from:me", or({ from: "a@x.test" }, { from: "b@x.test" })],
    ['-to:Me from:"me"', and(not(or({ to: "a@x.test" }, { to: "b@x.test" })), { from: "me" })],
    ['label:"my work"', { inMailbox: "M1" }],
    ['label:"My Work"', or({ inMailbox: "M1" }, { hasKeyword: "my_work" })],
    ['tag:"My Work" -label:Red', and({ hasKeyword: "my_work" }, not({ hasKeyword: "red" }))],
    ["newer_than:2d older_than:3h", and({ after: "2026-03-08T12:00:00Z" }, { before: "2026-03-10T09:00:00Z" })],
    ["newer_than:9999y", { after: "1970-01-01T00:00:00Z" }],
    ["subject:(two words) c", and(and({ subject: "two" }, { subject: "words" }), { text: "c" })],
    ["(a OR (b c))", or({ text: "a" }, and({ text: "b" }, { text: "c" }))],
    ["-(from:(a OR b) c) d", and(not(and(or({ from: "a" }, { from: "b" }), { text: "c" })), { text: "d" })],
    ["-from:(a OR b)", not(or({ from: "a" }, { from: "b" }))],
    ['"filename:a" 10:30 f(x)', and({ text: "filename:a" }, { text: "10:30" }, { text: "f(x)" })],
    ["from: jose Subject:  Lunch", and({ from: "jose" }, { subject: "Lunch" })],
    ['-to: "a b" is: unread', and(not({ to: '"a b"' }), { notKeyword: "$seen" })],
    ["subject: (a OR b)", or({ subject: "a" }, { subject: "b" })],
    ["re: lunch", and({ text: "re:" }, { text: "lunch" })],
    ["in: Monday", and({ text: "in:" }, { text: "Monday" })],
    ["from: to:bob", and({ text: "from:" }, { to: "bob" })],
    ["budg* * from:*@x.test", and({ text: "budg" }, { from: "@x.test" })],
    ['filename:a*.pdf "b*"', and(and({ attachmentName: "a" }, { attachmentName: ".pdf" }), { text: "b*" })],
    ["before:2026-3-1", { before: new Date(2026, 2, 1).toISOString().replace(".000", "") }],
  ];
  for (const [text, filter] of known) assert.deepEqual(parseSearch(text, folders), { filter }, text);
});

test("a value that cannot be used is reported", () => {
  for (const term of [
    "before:2026-02-30",
    "after:soon",
    "larger:big",
    "in:nowhere",
    "is:constructor",
    "has:x",
    "older_than:7",
  ]) {
    assert.deepEqual(parseSearch(`a ${term}`, folders), { invalid: term });
  }
});

test("an unknown operator is reported", () => {
  for (const text of ["a category:x", "-Category:(a b)", "(a OR category:b)"]) {
    assert.equal((parseSearch(text, folders) as { unsupported?: string }).unsupported, "category", text);
  }
});

test("Trash and Junk are searched only on request", () => {
  const hiding = { ...folders, hidden: ["M9"] };
  assert.deepEqual(parseSearch("a", hiding), { filter: and({ text: "a" }, { inMailboxOtherThan: ["M9"] }) });
  assert.deepEqual(parseSearch("label:Red", hiding), {
    filter: and({ hasKeyword: "red" }, { inMailboxOtherThan: ["M9"] }),
  });
  assert.deepEqual(parseSearch("label:anywhere", hiding), { filter: {} });
  assert.deepEqual(parseSearch("a in:anywhere", hiding), { filter: and({ text: "a" }, {}) });
});
