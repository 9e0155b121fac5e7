// Reads X-Postino-Spam, such as `junk; score=0.97; reasons=content,spf-fail; tokens="body:a subject:b"`.

export interface HeaderField {
  name: string;
  value: string;
}

export interface Verdict {
  isJunk: boolean;
  reasons: string[];
  /** The words that counted most. Tokens about the header or the markup mean nothing to users. */
  words: string[];
}

const MAX_ITEMS = 12;

/** The topmost verdict above our Received field. Any field below that came from the sender. */
export function verdictOf(header: HeaderField[]): Verdict | undefined {
  const received = header.findIndex(({ name }) => name.toLowerCase() === "received");
  const field = header.slice(0, Math.max(received, 0)).find(({ name }) => name.toLowerCase() === "x-postino-spam");
  if (!field) return undefined;
  // Only the tokens are quoted, and they have the sender's text.
  const [bare = "", quoted = ""] = field.value.split('"');
  const distinct = (items: string[] | null | undefined): string[] => [...new Set(items)].slice(0, MAX_ITEMS);
  return {
    isJunk: bare.split(";")[0]?.trim() === "junk",
    reasons: distinct(/;\s*reasons=([^;]*)/.exec(bare)?.[1]?.match(/[\w-]+/g)),
    words: distinct(quoted.split(/\s+/).flatMap((token) => /^(?:subject|body|link):(.+)/.exec(token)?.[1] ?? [])),
  };
}
