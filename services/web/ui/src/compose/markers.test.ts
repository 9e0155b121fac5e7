import assert from "node:assert/strict";
import { test } from "node:test";
import { markerText } from "./markers";

test("a list marker keeps its style in plain text", () => {
  const known: [string, number, string][] = [
    ["decimal", -2, "-2. "],
    ["a", 3, "c. "],
    ["upper-alpha", 28, "AB. "],
    ["lower-latin", 0, "0. "],
    ["I", 1994, "MCMXCIV. "],
    ["lower-roman", 48, "xlviii. "],
    ["square", 1, "- "],
    ['"✗ "', 1, "✗ "],
    ["none", 1, ""],
  ];
  for (const [type, number, text] of known) assert.equal(markerText(type, number), text);
});
