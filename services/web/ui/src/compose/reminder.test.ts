import assert from "node:assert/strict";
import { test } from "node:test";
import { attachmentWord } from "./reminder";

test("only the user's own words announce an attachment", () => {
  const known: [string, string | undefined][] = [
    ["The report is attached.", "attached"],
    ["Attached to this message is the plan", "Attached"],
    ["> Where is it?\nTrovi il file in allegato", "allegato"],
    ["Voir la pièce jointe", "pièce jointe"],
    ["I am attached to the old name; see https://x.test/attachments/1", undefined],
    ["Thanks\n\n> See the attachment", undefined],
    ["Thanks\n-- \nThis message and its attachments are confidential", undefined],
    ["FYI\n---------- Forwarded message ----------\nSee attached", undefined],
  ];
  for (const [text, word] of known) assert.equal(attachmentWord(text), word, text);
});
