// The search box's syntax as an Email/query filter (RFC 8621 section 4.4.1).

export type Filter = Record<string, unknown>;

export interface Context {
  /** The id of the mailbox with this role, name or path. The argument is in lower case. */
  find: (name: string) => string | undefined;
  /** The keywords of the labels with this name. */
  findKeywords: (name: string) => string[];
  /** Searched only if `in:` asks for them. */
  hidden: string[];
  /** The addresses that `me` stands for. */
  addresses: string[];
  /** The time from which ages count, in Unix milliseconds. */
  now: number;
}

interface Refusal {
  /** The first term that cannot be used. */
  invalid: string;
  /** Its operator, if there is no such operator. */
  unsupported?: string;
}

export type Search = { filter: Filter } | Refusal;

interface Terms {
  all: Filter[];
  namesFolder: boolean;
}

/** The text between parentheses, which may contain this many further levels. */
const enclosed = (levels: number): string => (levels ? `(?:[^()]|\\(${enclosed(levels - 1)}\\))*` : "[^()]*");
const OPERATOR =
  "(?:from|to|b?cc|subject|body|filename|has|is|in|label|tag|before|after|(?:new|old)er_than|larger|smaller):";
/** A space may follow a known operator, unless another one comes next. */
const GAP = String.raw`(?<=\b${OPERATOR})\s+(?!-?${OPERATOR})`;
// The scheme of a URL is not an operator.
const TERM = new RegExp(
  String.raw`(-?)(?:([a-z]\w*):(${GAP})?(?=\S)(?!//))?(?:["“”]([^"“”]*)["“”]?|\((${enclosed(3)})\)(?!\S)|(\S+))`,
  "gi",
);
/** The operators that take text, and none. */
const TEXTS = /^(?:|from|to|b?cc|subject|body|filename)$/;
const HOURS: Record<string, number> = { h: 1, d: 24, w: 7 * 24, m: 30 * 24, y: 365 * 24 };
const STATES = new Map<string, Filter>([
  ["unread", { notKeyword: "$seen" }],
  ["read", { hasKeyword: "$seen" }],
  ["starred", { hasKeyword: "$flagged" }],
  ["unstarred", { notKeyword: "$flagged" }],
]);

/** The start of a day such as 2026-03-31, in the browser's time zone. */
function day(text: string): string | undefined {
  const [year, month, date] = /^([12]\d{3})[-/](\d\d?)[-/](\d\d?)$/.exec(text)?.slice(1).map(Number) ?? [];
  if (!year || !month || !date) return undefined;
  const start = new Date(year, month - 1, date);
  return start.getMonth() === month - 1 ? start.toISOString().replace(".000", "") : undefined;
}

/** The time that is an age such as 7d before `now`. */
function ago(text: string, now: number): string | undefined {
  const [, number, unit = ""] = /^(\d{1,4})([hdwmy])$/.exec(text) ?? [];
  const time = Math.max(0, now - Number(number) * (HOURS[unit] ?? 0) * 3_600_000);
  return number ? new Date(time).toISOString().replace(/\.\d+/, "") : undefined;
}

function bytes(text: string): number | undefined {
  const [, number, unit = ""] = /^(\d{1,9}(?:\.\d+)?)(?:([kmg])i?)?b?$/.exec(text) ?? [];
  const size = Math.round(Number(number) * 1024 ** ["", "k", "m", "g"].indexOf(unit));
  return Number.isSafeInteger(size) ? size : undefined;
}

/** Undefined if the value is not valid; null if there is no such operator. */
function condition(operator: string, value: string, context: Context): Filter | undefined | null {
  const lower = value.toLowerCase();
  const given = (name: string, parsed: unknown): Filter | undefined =>
    parsed === undefined ? undefined : { [name]: parsed };
  switch (operator) {
    case "":
      return { text: phrase(value) };
    case "from":
    case "to":
    case "cc":
    case "bcc":
    case "subject":
    case "body":
      return { [operator]: phrase(value) };
    case "filename":
      return { attachmentName: phrase(value) };
    case "has":
      return /^attachments?$/.test(lower) ? { hasAttachment: true } : undefined;
    case "is":
      return STATES.get(lower);
    case "in":
      return lower === "anywhere" ? {} : given("inMailbox", context.find(lower));
    case "label":
    case "tag": {
      const folder = operator === "label" ? condition("in", value, context) : undefined;
      const all = [folder ?? [], context.findKeywords(value).map((hasKeyword) => ({ hasKeyword }))].flat();
      return all.length > 0 ? join("OR", all) : undefined;
    }
    case "before":
    case "after":
      return given(operator, day(value));
    case "newer_than":
      return given("after", ago(lower, context.now));
    case "older_than":
      return given("before", ago(lower, context.now));
    case "larger":
      return given("minSize", bytes(lower));
    case "smaller":
      return given("maxSize", bytes(lower));
    default:
      return null;
  }
}

export function phrase(text: string): string {
  return /[\s"']/.test(text) ? `"${text.replace(/["\\]/g, "\\$&")}"` : text;
}

function join(operator: "AND" | "OR", conditions: Filter[]): Filter {
  return conditions.length > 1 ? { operator, conditions } : (conditions[0] ?? {});
}

/** The terms in parentheses have the operator before them, `outer`, unless they have their own. */
function parseTerms(text: string, context: Context, outer = ""): Terms | Refusal {
  const groups: Filter[][] = [];
  let [namesFolder, isAlternative, isNegated] = [false, false, false];
  for (const [whole, sign, prefix = "", gap, quoted, inner, word] of text.matchAll(TERM)) {
    if (whole === "AND" && groups.length > 0) continue;
    if (whole === "NOT") {
      isNegated = true;
      continue;
    }
    const minus = isNegated !== Boolean(sign);
    if (whole === "OR" && groups.length > 0) {
      isAlternative = true;
      continue;
    }
    const [operator, value] = [prefix.toLowerCase() || outer, quoted ?? inner ?? word ?? ""];
    if (!value.trim() || /^\*+$/.test(word ?? "")) continue;
    let found: Filter | undefined | null;
    if (inner !== undefined) {
      const terms = parseTerms(inner, context, operator);
      if ("invalid" in terms) return terms;
      namesFolder ||= terms.namesFolder && !minus;
      found = join("AND", terms.all);
    } else if (/^(?:from|to|cc|bcc)$/.test(operator) && word?.toLowerCase() === "me") {
      found = join(
        "OR",
        context.addresses.map((address) => ({ [operator]: phrase(address) })),
      );
    } else {
      // Terms match anywhere in a word, so a wildcard only separates them.
      const pieces = word && TEXTS.test(operator) ? word.split("*").filter(Boolean) : [value];
      const all = pieces.map((piece) => condition(operator, piece, context));
      found = all.every((it) => it !== undefined && it !== null) ? join("AND", all) : all[0];
    }
    // Ordinary text, such as "check in: Monday".
    if (found === undefined && gap) found = join("AND", [{ text: `${prefix}:` }, { text: phrase(value) }]);
    if (found === undefined) return { invalid: whole };
    if (found === null) return { invalid: whole, unsupported: operator };
    const term = minus ? { operator: "NOT", conditions: [found] } : found;
    namesFolder ||= (operator === "in" || (operator === "label" && Boolean(condition("in", value, context)))) && !minus;
    if (isAlternative) groups.at(-1)?.push(term);
    else groups.push([term]);
    [isAlternative, isNegated] = [false, false];
  }
  return { all: groups.map((group) => join("OR", group)), namesFolder };
}

/** All terms must match, with or without `AND`. `OR` joins its two neighbours. */
export function parseSearch(text: string, context: Context): Search {
  const terms = parseTerms(text, context);
  if ("invalid" in terms) return terms;
  const { all, namesFolder } = terms;
  if (!namesFolder && context.hidden.length > 0) all.push({ inMailboxOtherThan: context.hidden });
  return { filter: join("AND", all) };
}
