// Splits text from messages into pieces that are rendered as text nodes.

export interface Piece {
  text: string;
  /** An http, https or mailto URL. */
  href?: string;
}

// The bounds keep the search linear in long lines.
const LETTER = String.raw`\p{sc=Latin}\d`;
const ADDRESS = `(?<![${LETTER}_])[${LETTER}_][${LETTER}_.+&'-]{0,63}@[${LETTER}-]{1,63}(?:\\.[${LETTER}-]{1,63}){1,8}`;
/** Chinese and Japanese have no spaces: a URL ends at their punctuation, and where their text follows an ASCII word. */
const URL_END = /[\s<>"“”«»…]|(?![\p{L}\p{N}])[\u3000-\u303f\uff00-\uff65]|(?<=[a-z\d])[\u3040-\u9fff\uac00-\ud7af]/u;
const LINK = new RegExp(`\\b(?:https?://|www\\.)[\\p{L}\\d](?:(?!${URL_END.source}).)*|${ADDRESS}`, "giu");

/** Removes the punctuation of the surrounding sentence. */
function trimLink(link: string): string {
  let end = link.length;
  const excess = (open: string, close: string): number => link.split(close).length - link.split(open).length;
  const unmatched: Record<string, number> = { ")": excess("(", ")"), "]": excess("[", "]") };
  for (; end > 0; end--) {
    const last = link.charAt(end - 1);
    const count = unmatched[last] ?? 0;
    if (count > 0) unmatched[last] = count - 1;
    else if (!".,;:!?'’".includes(last)) break;
  }
  return link.slice(0, end);
}

export function withLinks(text: string): Piece[] {
  const pieces: Piece[] = [];
  let done = 0;
  for (const match of text.matchAll(LINK)) {
    const link = trimLink(match[0]);
    const scheme = /^https?:\/\//i.test(link) ? "" : /^www\./i.test(link) ? "https://" : "mailto:";
    pieces.push({ text: text.slice(done, match.index) }, { text: link, href: scheme + link });
    done = match.index + link.length;
  }
  return [...pieces, { text: text.slice(done) }].filter((piece) => piece.text);
}

/** Rejoins the lines of format=flowed text (RFC 3676 section 4). Text of another format is not changed. */
export function unflow(text: string, contentType: string): string {
  if (!/;\s*format\s*=\s*"?flowed\b/i.test(contentType)) return text;
  const deletesSpace = /;\s*delsp\s*=\s*"?yes\b/i.test(contentType);
  const paragraphs: { quotes: string; text: string; isOpen: boolean }[] = [];
  for (const line of text.split(/\r?\n/)) {
    const [prefix = "", quotes = ""] = /^(>*) ?/.exec(line) ?? [];
    const rest = line.slice(prefix.length);
    const isSignature = rest === "-- ";
    const isOpen = rest.endsWith(" ") && !isSignature;
    const piece = isOpen && deletesSpace ? rest.slice(0, -1) : rest;
    const last = paragraphs.at(-1);
    if (last?.isOpen && last.quotes === quotes && !isSignature)
      Object.assign(last, { text: last.text + piece, isOpen });
    else paragraphs.push({ quotes, text: piece, isOpen });
  }
  // A ">" that is no quote keeps the space before it.
  return paragraphs.map(({ quotes, text }) => (quotes || text.startsWith(">") ? `${quotes} ${text}` : text)).join("\n");
}

export interface Block {
  /** Without one level of ">" if it is quoted. */
  text: string;
  isQuoted: boolean;
}

export function blocks(text: string): Block[] {
  const runs: { lines: string[]; isQuoted: boolean }[] = [];
  for (const line of text.trimEnd().split(/\r?\n/)) {
    const isQuoted = line.startsWith(">");
    if (runs.at(-1)?.isQuoted !== isQuoted) runs.push({ lines: [], isQuoted });
    runs.at(-1)?.lines.push(line.replace(/^> ?/, ""));
  }
  return runs.map(({ lines, isQuoted }) => ({ text: lines.join("\n"), isQuoted }));
}

const FORWARDED =
  /^[\s-]*(?:(?:begin )?forwarded message|(?:inizio )?messaggio inoltrato|(?:anfang der )?weitergeleiteten? nachricht|(?:début du )?message (?:transféré|réexpédié)|(?:inicio del )?mensaje reenviado)/i;

/** Whether a quote starts with Apple Mail's or Gmail's line for a forward. Other languages rely on the subject. */
export function isForwardedText(quote: string): boolean {
  return FORWARDED.test(quote);
}

/** At least three lines such as "From: …", of which the first names a sender. */
const HEADER =
  /(?:From|Da|Von|De|Van|Från|Fra|Od|От|发件人|寄件者|差出人) ?[:：].+\n(?:[\p{L} ]{1,20}[:：].*(?:\n|$)){2}/u;
const HISTORY = new RegExp(`^(?:(?:-{5}[^\\n]{1,40}-{5}|_{20,200})\\n)?${HEADER.source}`, "mu");

export const startsWithHeader = (text: string): boolean => text.trimStart().slice(0, 2000).search(HISTORY) === 0;

/** Splits a reply from Outlook, which repeats the earlier messages without ">", into its own text and those. */
export function splitHistory(text: string): [own: string, history: string] {
  const at = text.search(HISTORY);
  return at > 0 && text.slice(0, at).trim() ? [text.slice(0, at), text.slice(at)] : [text, ""];
}

/** The number of characters before a match that a row has room for. */
const LEAD = 24;
const ENTITIES: Record<string, string> = { amp: "&", lt: "<", gt: ">", quot: '"', "#39": "'", "#x27": "'" };

/** The text of a SearchSnippet. The pieces at odd indexes are the matches. */
export function snippetPieces(html: string): string[] {
  const decode = (text: string): string =>
    text.replace(/&(amp|lt|gt|quot|#39|#x27);/g, (_, name) => ENTITIES[name] ?? "");
  return html.split(/<\/?mark>/).map(decode);
}

/** Shortens the text before a snippet's first match, so that a narrow row shows the match. */
export function fromFirstMatch(html: string): string {
  const at = html.indexOf("<mark>");
  const space = at > LEAD ? html.lastIndexOf(" ", at - LEAD / 2) : -1;
  return space > 0 ? `…${html.slice(space + 1)}` : html;
}

/** Removes the characters that reorder text, which can disguise a file's extension. */
export function withoutOverrides(text: string): string {
  return text.replace(/[\u202a-\u202e\u2066-\u2069]/g, "");
}
