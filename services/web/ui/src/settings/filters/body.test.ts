import assert from "node:assert/strict";
import { test } from "node:test";
import { BODY_ARGUMENTS, type Body, type Texts, textsOf } from "./body";
import { matches } from "./matching";
import type { Match, Rule } from "./sieve";

type Part = { type: string; value?: string; isTruncated?: boolean } & Record<string, unknown>;

const LARGE = (8 << 20) + 1;
const PDF = { type: "application/pdf" };
const ATTACHED = { type: "message/rfc822" };
const plain = (value: string): Part => ({ type: "text/plain", value });

function message(parts: Part[], size = 1000): Body {
  const subParts = parts.map((part, at) => ({ ...part, partId: `${at}`, blobId: `b${at}` }));
  const values = subParts.filter(({ value }) => value !== undefined).map((part) => [part.partId, part]);
  const bodyStructure = { type: "multipart/mixed", partId: null, blobId: null, subParts };
  return { size, bodyStructure, bodyValues: Object.fromEntries(values) };
}

test("a text that Sieve may see differently is unknown", async () => {
  const long = "x".repeat(500_000);
  const table: [string, Body | undefined, Texts][] = [
    ["readable", message([{ type: "text/html", value: "<p>a" }, PDF, plain("b"), ATTACHED]), ["a", "b", "inner"]],
    ["signed-data", message([{ type: "application/pkcs7-mime" }]), []],
    ["gone", undefined, [undefined]],
    ["lost", { size: 1000, bodyValues: {} }, [undefined]],
    ["XHTML", message([{ type: "application/xhtml+xml" }]), [undefined]],
    ["truncated", message([{ ...plain("a"), isTruncated: true }]), ["a", undefined]],
    ["empty multipart", message([{ ...plain("a"), "header:Content-Type": " Multipart/mixed" }]), [undefined]],
    ["encoded message", message([{ ...ATTACHED, "header:Content-Transfer-Encoding": " BASE64" }]), [undefined]],
    ["large, after a file", message([plain("a"), PDF, plain("b")], LARGE), ["a", undefined]],
    ["large, after texts", message([plain(long), plain(long), plain("b")], LARGE), [long, undefined, undefined]],
    ["large, attached", message([ATTACHED], LARGE), [undefined]],
  ];
  for (const [name, body, texts] of table) {
    assert.deepEqual(await textsOf(body, async () => message([plain("inner")])), texts, name);
  }
});

test("at most 50 attached messages are read, at any depth", async () => {
  const body = message([ATTACHED, ATTACHED]);
  let requests = 0;
  const texts = await textsOf(body, async () => (++requests < 1000 ? body : undefined));
  assert.equal(requests, 50);
  assert.deepEqual(new Set(texts), new Set([undefined]));
});

test("the request does not open signed-data", () => {
  assert.doesNotMatch(BODY_ARGUMENTS.properties.join(), /safeHtml|hasRemoteImages/);
});

test("an unknown text decides no condition", () => {
  const verdicts = (match: Match) => {
    const rule = { join: "all", conditions: [{ field: "body", header: "", match, value: "Grüße" }] } as Rule;
    const bodies = [["GRU\u0308S\u00adSE", undefined], ["other", undefined], ["other"], undefined];
    return bodies.map((texts) => matches(rule, {}, texts));
  };
  assert.deepEqual(verdicts("contains"), [true, undefined, false, undefined]);
  assert.deepEqual(verdicts("lacks"), [false, undefined, true, undefined]);
});
