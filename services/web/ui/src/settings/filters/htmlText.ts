// The text that Sieve's `body :text` finds in HTML. It follows `HtmlText` of postino-message, which builds no tree.
const SPACE = String.raw`\t\n\f\r `;
const VALUE = `[${SPACE}]*(?:"[^"]*"?|'[^']*'?|[^${SPACE}>]*)`;
const ATTRIBUTES = `(?:[${SPACE}/]+|[^>][^=/>]*(?:=${VALUE})?)*>?`;

/** Each alternative also ends with the document, so none backtracks. */
const MARKUP = new RegExp(
  [
    "<!(?=--).*?(?:-->|$)",
    `<(script|style|title)(?=[${SPACE}/>])${ATTRIBUTES}.*?(?:</\\1${ATTRIBUTES}|$)`,
    `</?([a-z][^${SPACE}/>]*)${ATTRIBUTES}`,
    "<[!?/][^>]*>?",
    "&(#?[a-z\\d]{1,40});?",
  ].join("|"),
  "gis",
);

const BLOCKS = new Set(
  `address article aside blockquote body br caption center dd details div dl dt fieldset figcaption figure footer form
  h1 h2 h3 h4 h5 h6 header hr img li main nav ol option p pre section summary table td th tr ul`.split(/\s+/),
);

/** Undefined if the name is no number of a character. */
function numeric(name: string): string | undefined {
  const number = /^#(?:\d+|x[\da-f]+)$/i.test(name) ? Number(`0${name.slice(1)}`) : Number.POSITIVE_INFINITY;
  // Without `stream`, Node.js 20, which runs the tests, decodes ISO-8859-1.
  if (number < 256) return new TextDecoder("windows-1252").decode(Uint8Array.of(number), { stream: true });
  return number > 0x10ffff || (number >= 0xd800 && number < 0xe000) ? undefined : String.fromCodePoint(number);
}

const entities = new Map<string, string>();
const MAX_ENTITIES = 1000;

function named(reference: string): string {
  if (entities.size > MAX_ENTITIES) entities.clear();
  const text =
    entities.get(reference) ?? new DOMParser().parseFromString(`<body>${reference}`, "text/html").body.textContent;
  entities.set(reference, text);
  return text;
}

export function htmlText(html: string): string {
  const text = html.replace(MARKUP, (token, _hidden, tag?: string, name?: string) => {
    if (name) return name.startsWith("#") ? (numeric(name) ?? token) : named(token);
    return tag && BLOCKS.has(tag.toLowerCase()) ? " " : "";
  });
  return text.replace(/[\t\n\f\r \u00a0]+/g, " ").replace(/^ | $/g, "");
}
