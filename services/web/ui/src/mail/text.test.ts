import assert from "node:assert/strict";
import { test } from "node:test";
import { purposeOf } from "./subject";
import { blocks, fromFirstMatch, isForwardedText, snippetPieces, splitHistory, unflow, withLinks } from "./text";

test("only web and mail addresses become links, and no text is lost", () => {
  const known: [string, string[]][] = [
    ["See https://a.test/x?y=1, or (www.b.test).", ["https://a.test/x?y=1", "https://www.b.test"]],
    ["<https://a.test/A_(b)>", ["https://a.test/A_(b)"]],
    ["详见https://a.test/a，谢谢。（www.b.test/wiki/北京）", ["https://a.test/a", "https://www.b.test/wiki/北京"]],
    ["https://a.test/a1をご覧ください “https://a.test/é”x", ["https://a.test/a1", "https://a.test/é"]],
    ["(see https://a.test/a_(b)). [https://a.test/?a[]]", ["https://a.test/a_(b)", "https://a.test/?a[]"]],
    ["sean.o'brien@a.test 'kim@a.test'", ["mailto:sean.o'brien@a.test", "mailto:kim@a.test"]],
    ["müller@caffè.test 请联系r&d@a.test", ["mailto:müller@caffè.test", "mailto:r&d@a.test"]],
    ["Ask bob+x@remote.test.", ["mailto:bob+x@remote.test"]],
    ["javascript:alert(1) data:text/html,x www... https://.", []],
  ];
  for (const [text, links] of known) {
    const pieces = withLinks(text);
    assert.deepEqual(
      pieces.flatMap(({ href }) => href ?? []),
      links,
    );
    assert.equal(pieces.map((piece) => piece.text).join(""), text);
  }
});

test("a quote loses one level", () => {
  assert.deepEqual(blocks("a\r\n> b\n>> c\n\nd\n"), [
    { text: "a", isQuoted: false },
    { text: "b\n> c", isQuoted: true },
    { text: "\nd", isQuoted: false },
  ]);
});

test("a snippet is unescaped once, after it is split", () => {
  assert.deepEqual(snippetPieces("&lt;mark&gt; <mark>a</mark> &amp;lt;"), ["<mark> ", "a", " &lt;"]);
});

test("a snippet starts near its first match", () => {
  assert.equal(
    fromFirstMatch("Your train leaves at 08:12 from <mark>platform</mark>"),
    "…08:12 from <mark>platform</mark>",
  );
  assert.equal(fromFirstMatch("Your <mark>train</mark>"), "Your <mark>train</mark>");
});

test("flowed lines are rejoined within a quote level", () => {
  const text = "a \r\nb\n> c \n> d \n>> e\n >f \n-- \ng";
  assert.equal(unflow(text, "text/plain; format=flowed"), "a b\n> c d \n>> e\n >f \n-- \ng");
  assert.equal(unflow("会 \n議", 'text/plain; DelSp=Yes;\r\n Format="Flowed"'), "会議");
  assert.equal(unflow(text, "text/plain"), text);
});

test("Outlook's history starts at its header fields", () => {
  for (const history of [
    "-----Original Message-----\nFrom: Ann\nSent: Monday\nTo: Bob\n\nOld",
    `${"_".repeat(32)}\nDa: Ann\nInviato: lunedì\nA: Bob\n\nOld`,
    "De : Ann\nEnvoyé : lundi\nÀ : Bob",
  ]) {
    assert.deepEqual(splitHistory(`Yes.\n\n${history}`), ["Yes.\n\n", history]);
    assert.deepEqual(splitHistory(history), [history, ""]);
  }
  assert.equal(splitHistory("The train:\nFrom: Rome\nTo: Milan\n\nSee you")[1], "");
});

test("the first prefix tells a reply from a forward", () => {
  const subjects = ["AW: WG: a", "[dev] Re[2]: a", "回复：a", "I: R: a", "TR : a", "Fwd: a", "Report: a", null];
  assert.equal(subjects.map(purposeOf).join(" "), "reply reply reply forward forward forward new new");
});

test("a forward is recognised in each language of web mail", () => {
  const lines = [
    "Begin forwarded message:",
    "---------- Messaggio inoltrato ----------",
    "---------- Weitergeleitete Nachricht ----------",
    "Anfang der weitergeleiteten Nachricht:",
    "---------- Message transféré ----------",
    "Début du message réexpédié :",
    "Inicio del mensaje reenviado:",
  ];
  for (const line of lines) assert.ok(isForwardedText(line), line);
  assert.ok(!isForwardedText("Danke für die weitergeleitete Nachricht"));
});
