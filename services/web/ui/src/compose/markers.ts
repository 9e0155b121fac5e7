// The markers of list items.

function integer(element: Element, name: string): number | undefined {
  const value = Number.parseInt(element.getAttribute(name) ?? "", 10);
  return Number.isNaN(value) ? undefined : value;
}

/** The number of each of the list's items (HTML section 4.4.5). */
export function ordinals(list: Element, items: Element[]): Map<Element, number> {
  const step = list.hasAttribute("reversed") ? -1 : 1;
  let last = (integer(list, "start") ?? (step < 0 ? items.length : 1)) - step;
  const numbers = new Map<Element, number>();
  for (const item of items) {
    last = integer(item, "value") ?? last + step;
    numbers.set(item, last);
  }
  return numbers;
}

const letters = (number: number): string =>
  number > 0 ? letters(Math.floor((number - 1) / 26)) + String.fromCharCode(97 + ((number - 1) % 26)) : "";

function roman(number: number): string {
  const digits = ["", "a", "aa", "aaa", "ab", "b", "ba", "baa", "baaa", "ac"];
  const place = (digit: string, at: number): string =>
    (digits[Number(digit)] ?? "").replace(/./g, (sign) => "ivxlcdm".charAt(2 * at + "abc".indexOf(sign)));
  return [...String(number)].reverse().map(place).reverse().join("");
}

/** The marker as plain text, with its space. `type` is a `list-style-type`, or a `type` attribute. */
export function markerText(type: string, number: number): string {
  if (type === "none") return "";
  if (type.startsWith('"')) return `${type.slice(1, -1).trim()} `;
  if (/^(?:disc|circle|square)$/.test(type)) return "- ";
  let text = String(number);
  if (/^a$|-(?:alpha|latin)$/i.test(type) && number > 0) text = letters(number);
  if (/^i$|-roman$/i.test(type) && number > 0 && number < 4000) text = roman(number);
  return `${/^(?:[AI]$|upper-)/.test(type) ? text.toUpperCase() : text}. `;
}
