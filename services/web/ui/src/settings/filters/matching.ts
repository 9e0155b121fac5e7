// Evaluates a rule's conditions on a stored email, as the server evaluates the tests that `sieve.ts` generates.
// Email/query cannot do this: it ignores accents, splits words, and finds only substrings.
import type { Address } from "../../jmap/types";
import type { Texts } from "./body";
import { type Condition, oneLine, type Rule } from "./sieve";

const isPartial = ({ match }: Condition): boolean => match === "contains" || match === "lacks";
const comparesAddresses = (condition: Condition): boolean =>
  (condition.field === "from" || condition.field === "to") && !isPartial(condition);

/** The properties of Email/get that a condition reads. For the body, see `body.ts`. */
export function propertiesOf(condition: Condition): string[] {
  const { field, header } = condition;
  if (field === "size") return ["size"];
  const names = {
    from: ["from"],
    to: ["to", "cc"],
    subject: ["subject"],
    list: ["list-id"],
    header: [header],
    body: [],
  };
  return names[field].map((name) => `header:${name}${comparesAddresses(condition) ? ":asAddresses" : ""}:all`);
}

/** The address as Sieve compares it: without the quotes of its local part. */
export const unquoted = (address: string): string =>
  address.replace(/^"(.*)"(?=@[^@]*$)/, (_, local: string) => local.replace(/\\(.)/g, "$1"));

const WORD = /=\?([^?*\s]+)(?:\*[^?\s]*)?\?([bq])\?([^?]*)\?=/gi;
const ADJACENT_WORDS = new RegExp(`${WORD.source}(?:[ \\t]*${WORD.source})*`, "gi");

/** RFC 2047. A character may be split between words. Throws if they are malformed. */
function decodeWords(words: string): string {
  const runs: { charset: string; octets: string }[] = [];
  for (const [, name = "", encoding = "", text = ""] of words.matchAll(WORD)) {
    const octets = /b/i.test(encoding)
      ? atob(text)
      : text.replaceAll("_", " ").replace(/=([\da-f]{2})/gi, (_, hex) => String.fromCharCode(Number.parseInt(hex, 16)));
    const [charset, last] = [name.toLowerCase(), runs.at(-1)];
    // Each word of ISO-2022-JP has its own escape sequences, and two in a row are an error.
    if (last?.charset === charset && charset !== "iso-2022-jp") last.octets += octets;
    else runs.push({ charset, octets });
  }
  const bytes = (octets: string) => Uint8Array.from(octets, (octet) => octet.charCodeAt(0));
  return runs.map(({ charset, octets }) => new TextDecoder(charset).decode(bytes(octets))).join("");
}

/** RFC 5228 sections 2.4.2.2 and 2.7.2. Undefined if the server might decode the field differently. */
function textOf(raw: string): string | undefined {
  const unfolded = raw.replace(/\r?\n[ \t]/g, " ").replace(/^[ \t]+/, "");
  try {
    const text = unfolded.replace(ADJACENT_WORDS, decodeWords).replace(/(?<![ \t])[ \t]+$/, "");
    return text.includes("\ufffd") ? undefined : text;
  } catch {
    return undefined;
  }
}

const asciiCasemap = (text: string): string => text.replace(/[A-Z]+/g, (letters) => letters.toLowerCase());

/** As `casemap` of postino-message. */
function unicodeCasemap(text: string): string {
  const folded = new Map<string, string>();
  const visible = text.replace(/[\u00ad\u200b\u2060\ufeff]/g, "").replaceAll("\t", " ");
  return asciiCasemap(visible).replace(/\P{ASCII}/gu, (character) => {
    const result =
      folded.get(character) ??
      [...character.normalize("NFKD")].map((it) => it.toLowerCase().toUpperCase().toLowerCase()).join("");
    folded.set(character, result);
    return result;
  });
}

/** Three-valued logic: undefined is unknown. */
type Verdict = boolean | undefined;
const not = (verdict: Verdict): Verdict => (verdict === undefined ? undefined : !verdict);
const some = (all: Verdict[]): Verdict => all.includes(true) || (all.includes(undefined) ? undefined : false);

function test(condition: Condition, email: Record<string, unknown>, body: Texts): Verdict {
  const { field, match, value } = condition;
  if (field === "size") {
    const [size, limit] = [Number(email.size), Number.parseInt(value, 10) * 1024];
    return match === "under" ? size < limit : size > limit;
  }
  const fields = propertiesOf(condition).flatMap((property) => email[property] ?? []);
  const headers = comparesAddresses(condition)
    ? (fields as Address[][]).flat().map((address) => unquoted(address.email))
    : (fields as string[]).map(textOf);
  const texts = field === "body" ? body : headers;
  const fold = /\P{ASCII}/u.test(value) ? unicodeCasemap : asciiCasemap;
  const key = fold(oneLine(value));
  const compare = (text: string): boolean => {
    if (isPartial(condition)) return text.includes(key);
    return match === "starts" ? text.startsWith(key) : match === "ends" ? text.endsWith(key) : text === key;
  };
  const found = some(texts.map((text) => (text === undefined ? undefined : compare(fold(text)))));
  return match === "lacks" || match === "isNot" ? not(found) : found;
}

/** Undefined if the result depends on something that cannot be read here, or on a `body` that is not given. */
export function matches(
  { conditions, join }: Rule,
  email: Record<string, unknown>,
  body: Texts = [undefined],
): Verdict {
  const all = conditions.map((condition) => test(condition, email, body));
  return join === "any" && all.length > 0 ? some(all) : not(some(all.map(not)));
}
