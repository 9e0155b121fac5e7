// A label's name as an IMAP keyword. The import of Outlook's categories uses the same form (lib/mapi/src/mail/flags.rs).

export interface Label {
  /** In lower case, as JMAP has it. */
  keyword: string;
  name: string;
}

export const MAX_KEYWORD = 100;

/** RFC 8621 section 4.1.1. */
export const isKeyword = (text: string): boolean =>
  text.length <= MAX_KEYWORD && /^[!-~]+$/.test(text) && !/[(){%*"\\\]]/.test(text);

/** The other keywords are states that clients set by themselves. */
export const isLabel = (keyword: string): boolean =>
  /^\$label[1-5]$/.test(keyword) || !/^\$|^(?:no[nt])?junk$|^junkrecorded$/.test(keyword);

/** A space becomes `_`, and each other octet that an atom cannot have becomes `=xx`. */
export function encode(name: string): string {
  const pieces = Array.from(new TextEncoder().encode(name), (octet) => {
    const character = String.fromCharCode(octet);
    if (character === " ") return "_";
    return isKeyword(character) && !"=$".includes(character) ? character : `=${octet.toString(16).padStart(2, "0")}`;
  });
  return pieces.join("").toLowerCase();
}

export function decode(keyword: string): string {
  try {
    const name = decodeURIComponent(keyword.replace(/=(?=[\da-f]{2})/g, "%")).replaceAll("_", " ");
    return name.trim() && !/[\p{Cc}\p{Bidi_Control}]/u.test(name) ? name : keyword;
  } catch {
    return keyword;
  }
}
