// Copies of one message in a conversation, such as a reply in Sent that an alias also delivers to its author.
import type { Email } from "../jmap/types";

type Known = Pick<Email, "id" | "keywords" | "messageId" | "from" | "subject" | "preview" | "hasAttachment">;

/** The id of each email that looks like a copy, with the id of the first email like it. Drafts are no copies. */
export function likelyCopies(emails: Known[]): Map<string, string> {
  const [firsts, copies] = [new Map<string, string>(), new Map<string, string>()];
  for (const { id, keywords, messageId, from, subject, preview, hasAttachment } of emails) {
    if (!messageId?.length || keywords.$draft) continue;
    const key = JSON.stringify([messageId, from, subject, preview, hasAttachment]);
    const first = firsts.get(key);
    if (first) copies.set(id, first);
    else firsts.set(key, id);
  }
  return copies;
}

/** The fields that a reader sees, or that give the body its meaning. Delivery adds and removes others. */
const SHOWN = /^(?:from|to|cc|reply-to|subject|date|message-id|content-[\w-]+)[ \t]*:/i;

function essence(bytes: Uint8Array): string {
  const text = new TextDecoder("latin1").decode(bytes);
  const end = text.search(/\r?\n\r?\n|$/);
  const fields = text.slice(0, end).split(/\r?\n(?![ \t])/);
  // SMTP ends the last line.
  return fields.filter((field) => SHOWN.test(field)).join("\n") + text.slice(end).replace(/\r\n$/, "");
}

/** Anyone can reuse a Message-ID, so only equal content makes a copy. */
export const isSameMessage = (one: Uint8Array, other: Uint8Array): boolean => essence(one) === essence(other);
