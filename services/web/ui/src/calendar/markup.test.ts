import assert from "node:assert/strict";
import { test } from "node:test";
import { escapeBrackets, isHtml, webLink } from "./markup";

test("only text with an end tag or a line break is HTML", () => {
  for (const text of ["<b>Agenda</b>", "a<BR/>b"]) assert.ok(isHtml(text), text);
  for (const text of ["a<b and c>d", "Use <b>", "Join <https://far.test/a>"]) assert.ok(!isHtml(text), text);
  assert.equal(escapeBrackets("<b><pat@far.test></b>"), "<b>&lt;pat@far.test></b>");
});

test("only web addresses are links", () => {
  assert.equal(webLink("HTTPS://far.test/a")?.host, "far.test");
  for (const text of ["javascript:alert(1)", "data:text/html,a", "file:///a", "cid:a", "https://[", null]) {
    assert.equal(webLink(text), undefined);
  }
});
