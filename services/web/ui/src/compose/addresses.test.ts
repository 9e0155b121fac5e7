import assert from "node:assert/strict";
import { test } from "node:test";
import { formatList, isValid, parseList } from "./addresses";

const bare = (email: string) => ({ name: null, email });

test("pasted lists are split, and no text is dropped", () => {
  assert.deepEqual(parseList('"Sales, EU" <a@x.test>; b@x.test\r\nmailto:c@x.test d@x.test,, Bob <e@x.test>\tno one'), [
    { name: "Sales, EU", email: "a@x.test" },
    ...["b@x.test", "c@x.test", "d@x.test"].map(bare),
    { name: "Bob", email: "e@x.test" },
    bare("no one"),
  ]);
  assert.deepEqual(parseList("Bob <>"), [{ name: "Bob", email: "Bob <>" }]);
});

test("quotes around an address are dropped", () => {
  assert.deepEqual(parseList(`'a@x.test'; "b@x.test", 'o'b@x.test'`), ["a@x.test", "b@x.test", "o'b@x.test"].map(bare));
});

test("an unquoted comma in a name does not split it", () => {
  assert.deepEqual(parseList("Name, Other <a@x.test>, b@x.test, Last, First <c@x.test>"), [
    { name: "Name, Other", email: "a@x.test" },
    bare("b@x.test"),
    { name: "Last, First", email: "c@x.test" },
  ]);
});

test("a formatted list parses to itself", () => {
  const names = [null, "Bob", 'A "B", C; <d@e>', "back\\slash", "営業部"];
  const list = names.map((name, index) => ({ name, email: `u${index}@x.test` }));
  assert.deepEqual(parseList(formatList(list)), list);
});

test("addresses are checked", () => {
  for (const email of [
    "a.b+c@x.test",
    "o'b@x-y.test",
    '"a b"@x.test',
    "posta@caffè.test",
    "営業@x.test",
    "a@localhost",
  ]) {
    assert.ok(isValid(bare(email)), email);
  }
  for (const email of ["", "a", "a@", "@x.test", "a b@x.test", "a..b@x.test", "a@x..test", "a@-x.test", "a@x.test\n"]) {
    assert.ok(!isValid(bare(email)), email);
  }
});
