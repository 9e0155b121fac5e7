import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { isThemeColour } from "./themeColours";

test("every colour of the themes is known, and an author's is not", () => {
  const colours = [...readFileSync("src/shared/theme.css", "utf8").matchAll(/--[\w-]+: #(\w\w)(\w\w)(\w\w);/g)];
  assert.ok(colours.length > 20);
  for (const [name, ...parts] of colours) {
    assert.ok(isThemeColour(`rgb(${parts.map((part) => Number.parseInt(part, 16)).join(", ")})`), name);
  }
  for (const colour of ["rgb(204, 0, 0)", "rgb(255, 255, 255)", "red", ""]) assert.ok(!isThemeColour(colour), colour);
});
