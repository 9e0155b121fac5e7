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

const WINDOWS_1252 = new TextDecoder("windows-1252");

/** Undefined if the name is no number of a character. */
function numeric(name: string): string | undefined {
  const number = /^#(?:\d+|x[\da-f]+)$/i.test(name) ? Number(`0${name.slice(1)}`) : Number.POSITIVE_INFINITY;
  if (number < 256) return WINDOWS_1252.decode(Uint8Array.of(number));
  return number > 0x10ffff || (number >= 0xd800 && number < 0xe000) ? undefined : String.fromCodePoint(number);
}

/** The text of each named reference. One document decodes them all: a document for each would freeze the page. */
function entitiesOf(html: string): Map<string, string | undefined> {
  const references = [...new Set(html.match(/&[a-z\d]{1,40};?/gi))];
  if (!references.length) return new Map();
  // No entity stands for a space.
  const { body } = new DOMParser().parseFromString(`<body>${references.join(" ")}`, "text/html");
  const texts = body.textContent.split(" ");
  return new Map(references.map((reference, at) => [reference, texts[at]]));
}

export function htmlText(html: string): string {
  const entities = entitiesOf(html);
  const text = html.replace(MARKUP, (token, _hidden, tag?: string, name?: string) => {
    if (name) return entities.get(token) ?? numeric(name) ?? token;
    return tag && BLOCKS.has(tag.toLowerCase()) ? " " : "";
  });
  return text.replace(/[\t\n\f\r \u00a0]+/g, " ").replace(/^ | $/g, "");
}
