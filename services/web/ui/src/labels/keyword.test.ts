import assert from "node:assert/strict";
import { test } from "node:test";
import { decode, encode, isKeyword, isLabel } from "./keyword";

test("a name becomes a keyword and back", () => {
  for (const [name, keyword] of Object.entries({
    "two words": "two_words",
    Über: "=c3=9cber",
    仕事: "=e4=bb=95=e4=ba=8b",
    '$5 (50%) "a=b"': "=245_=2850=25=29_=22a=3db=22",
    "a/b~c": "a/b~c",
  })) {
    assert.equal(encode(name), keyword);
    assert.equal(decode(keyword), name);
    assert.ok(isKeyword(keyword) && isLabel(keyword), keyword);
  }
  assert.equal(encode("ProjectX"), "projectx");
});

test("a keyword that is no readable name is shown as it is", () => {
  for (const keyword of ["a=b", "=ff", "_", "a=0ab", "=e2=80=aeab"]) assert.equal(decode(keyword), keyword);
});

test("states are no labels", () => {
  const keywords = ["$seen", "$mdnsent", "junk", "nonjunk", "$label6", "$label1", "junk_food"];
  assert.deepEqual(keywords.filter(isLabel), ["$label1", "junk_food"]);
  for (const text of ["", "a b", "a]", "a\\", "é", "a".repeat(101)]) assert.ok(!isKeyword(text), text);
});
