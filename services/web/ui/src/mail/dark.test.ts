import assert from "node:assert/strict";
import { test } from "node:test";
import { lightened } from "./dark";

test("dark text becomes light and keeps its hue", () => {
  assert.equal(lightened("rgb(34, 34, 34)"), "#e6e9f0");
  assert.equal(lightened("rgb(0, 0, 238)"), "rgb(154, 154, 248)");
  assert.equal(lightened("rgb(255, 255, 0)"), "rgb(255, 255, 0)");
});
