import assert from "node:assert/strict";
import { test } from "node:test";
import { uniqueNames } from "./zipNames";

test("names in an archive are safe and unique", () => {
  const known = [
    ["a.txt", "a.txt"],
    ["A.TXT", "A (2).TXT"],
    ["a (2).txt", "a (2) (2).txt"],
    ["../../etc/passwd", "_.._etc_passwd"],
    ["C:\\x\u202egpj.exe", "C__x_gpj.exe"],
    ["nul.txt", "_nul.txt"],
    ["..", "_"],
    ["end. ", "end"],
    [`${"é".repeat(300)}.pdf`, `${"é".repeat(90)}.pdf`],
  ] as const;
  assert.deepEqual(
    uniqueNames(known.map(([given]) => given)),
    known.map(([, expected]) => expected),
  );
});
