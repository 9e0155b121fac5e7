// The texts that Sieve's `body :text` compares (RFC 5173 section 5.3): every text part, also of attached messages.
import type { BodyPart, Email } from "../../jmap/types";
import { htmlText } from "./htmlText";

/** Undefined stands for a text that cannot be read here. */
export type Texts = (string | undefined)[];

const ENCODING = "header:Content-Transfer-Encoding";
type Part = Pick<BodyPart, "partId" | "blobId" | "type" | "header:Content-Type"> & {
  [ENCODING]?: string | null;
  subParts?: Part[] | null;
};

/** The server omits the structure of an email whose content is lost. */
export type Body = Pick<Email, "size" | "bodyValues"> & { bodyStructure?: Part };

/**
 * The arguments of Email/get and Email/parse that return a `Body`.
 * With `safeHtml` or `hasRemoteImages` the server would open signed-data, and Sieve does not.
 */
export const BODY_ARGUMENTS = {
  properties: ["size", "bodyStructure", "bodyValues"],
  bodyProperties: ["partId", "blobId", "type", "header:Content-Type", ENCODING],
  fetchAllBodyValues: true,
  maxBodyValueBytes: 1 << 20,
};

/** The bytes of a message that Sieve sees. */
const MAX_SEEN = 8 << 20;
/** The most bytes that a character takes in a message: three in quoted-printable, and line breaks. */
const EXPANSION = 10;
/** The attached messages that are read of one email. Each takes a request. */
const MAX_ATTACHED = 50;

const leaves = (part: Part): Part[] => part.subParts?.flatMap(leaves) ?? [part];

/** `parse` returns the attached message in a blob. */
export async function textsOf(
  body: Body | undefined,
  parse: (blobId: string) => Promise<Body | undefined>,
  budget = { attached: MAX_ATTACHED },
): Promise<Texts> {
  if (!body?.bodyStructure) return [undefined];
  const texts: Texts = [];
  // JMAP has no offsets, so in a larger message Sieve is only known to see short, leading text parts.
  let mostBytes = 0;
  for (const part of leaves(body.bodyStructure)) {
    const text = body.bodyValues[part.partId ?? ""];
    mostBytes += text && !text.isTruncated ? text.value.length * EXPANSION : Number.POSITIVE_INFINITY;
    const isSeen = Math.min(body.size, mostBytes) <= MAX_SEEN;
    if (/^message\/(?:rfc822|global)$/.test(part.type)) {
      // Email/parse decodes an encoded message, and Sieve does not.
      const isReadable = isSeen && !/base64|quoted-printable/i.test(part[ENCODING] ?? "") && budget.attached-- > 0;
      texts.push(...(await textsOf(isReadable && part.blobId ? await parse(part.blobId) : undefined, parse, budget)));
    } else if (text) {
      // JMAP shows a multipart without parts as text.
      if (/^\s*multipart\//i.test(part["header:Content-Type"] ?? "") || !isSeen) texts.push(undefined);
      else texts.push(part.type === "text/html" ? htmlText(text.value) : text.value);
      if (text.isTruncated) texts.push(undefined);
    } else if (part.type === "application/xhtml+xml") {
      texts.push(undefined);
    }
  }
  return texts;
}
