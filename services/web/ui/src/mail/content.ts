import { LIST_POST } from "../compose/list";
import { call } from "../jmap/client";
import type { Email, GetResponse } from "../jmap/types";
import { t } from "./messages";
import type { Checked } from "./sender";
import { unflow } from "./text";

const PROPERTIES = [
  "blobId",
  "size",
  "sentAt",
  "cc",
  "bcc",
  "replyTo",
  "htmlBody",
  "attachments",
  "bodyValues",
] as const;
export const RECEIPT_TO = "header:Disposition-Notification-To";
/** The fields in which a sender asks for attention. */
const REQUESTS = ["header:Importance", "header:X-Priority", RECEIPT_TO] as const;
type Requests = Record<(typeof REQUESTS)[number], string | null>;
const PART_PROPERTIES = [
  "partId",
  "blobId",
  "size",
  "name",
  "type",
  "disposition",
  "cid",
  "location",
  "header:Content-Type",
];
/** Longer plain text is shown in the frame, like HTML. */
const MAX_TEXT_BYTES = 256 * 1024;

/** What an expanded message shows beyond its summary. */
export interface Content extends Pick<Email, (typeof PROPERTIES)[number]>, Checked, Requests {
  hasRemoteImages: boolean;
  "header:Content-Type": string | null;
  [LIST_POST]: string[] | null;
}

export const CONTENT_ARGUMENTS = {
  properties: [
    ...PROPERTIES,
    ...REQUESTS,
    "hasRemoteImages",
    "senderCheck",
    "header:Content-Type",
    "header:Authentication-Results:all",
    LIST_POST,
  ],
  bodyProperties: PART_PROPERTIES,
  fetchHTMLBodyValues: true,
  maxBodyValueBytes: MAX_TEXT_BYTES,
};

export async function loadContent(id: string): Promise<Content> {
  const { list } = await call<GetResponse<Content>>("Email/get", { ...CONTENT_ARGUMENTS, ids: [id] });
  if (!list[0]) throw new Error(t.gone);
  return list[0];
}

/** The whole body, if it is all plain text. */
export function plainText({ htmlBody, bodyValues }: Content): string | undefined {
  const values = htmlBody.map(({ type, partId }) => (type === "text/plain" ? bodyValues[partId ?? ""] : undefined));
  if (values.some((part) => !part || part.isTruncated)) return undefined;
  return values.map((part, at) => unflow(part?.value ?? "", htmlBody[at]?.["header:Content-Type"] ?? "")).join("\n");
}

/** RFC 2156 section 5.3.4, or else X-Priority, which counts from 1, the highest, to 5. */
export function importance(content: Requests): "high" | "low" | undefined {
  const text = content["header:Importance"] ?? content["header:X-Priority"] ?? "";
  return /^\s*(?:high|[12])\b/i.test(text) ? "high" : /^\s*(?:low|[45])\b/i.test(text) ? "low" : undefined;
}

/** The server opens signed-data. Encrypted or damaged content remains the message's only file. */
export function isSigned({ blobId, attachments, "header:Content-Type": type }: Content): boolean {
  if (/^\s*multipart\/signed\b/i.test(type ?? "")) return true;
  const isOpened = attachments[0]?.blobId !== `${blobId}-1`;
  return isOpened && /^\s*application\/(?:x-)?pkcs7-mime\b/i.test(type ?? "");
}

export function senderProblem({ senderCheck }: Content): "forged" | "unverified" | undefined {
  if (!senderCheck || senderCheck.dmarc === "pass") return undefined;
  const { spf, dkim, dmarc } = senderCheck;
  if (dmarc === "fail") return "forged";
  const hasFailed = [spf, dkim].some((result) => result === "fail" || result === "softfail");
  return hasFailed && spf !== "pass" && dkim !== "pass" ? "unverified" : undefined;
}
