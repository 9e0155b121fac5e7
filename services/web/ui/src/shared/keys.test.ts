import assert from "node:assert/strict";
import { test } from "node:test";
import { shortcutKey } from "./keys";

test("other scripts use the place of a key, and Latin layouts its character", () => {
  const known: [layout: string, key: string, code: string, shiftKey: boolean, expected: string][] = [
    ["Russian", "\u0441", "KeyC", false, "c"],
    ["Russian", "Ш", "KeyI", true, "I"],
    ["Russian", "№", "Digit3", true, "#"],
    ["Russian", "ж", "Semicolon", false, ";"],
    ["Russian", "?", "Digit7", true, "?"],
    ["Greek", "ψ", "KeyC", false, "c"],
    ["Arabic", "لا", "KeyB", false, "b"],
    ["Arabic", "÷", "KeyI", true, "I"],
    ["Thai", "\u0e48", "KeyJ", false, "j"],
    ["Dvorak", "j", "KeyC", false, "j"],
    ["Dvorak", ".", "KeyE", false, "."],
    ["AZERTY", "a", "KeyQ", false, "a"],
    ["BÉPO", "é", "KeyW", false, "é"],
    ["German", "§", "Digit3", true, "§"],
    ["US", "Escape", "Escape", false, "Escape"],
  ];
  for (const [layout, key, code, shiftKey, expected] of known) {
    assert.equal(shortcutKey({ key, code, shiftKey }), expected, `${layout} ${code}`);
  }
});
