// Copies a rendered message into HTML that says the same without style sheets, with the elements that the editor keeps.
import { ordinals } from "./markers";
import { inside, isDrawn, isLegible, onPage, type Surroundings, wordsIn } from "./visibility";

/** Inherited properties, with their values in a message that sets none. */
const INHERITED: Record<string, string> = {
  color: "rgb(0, 0, 0)",
  "font-family": "system-ui, sans-serif",
  "font-size": "15px",
  "font-style": "normal",
  "font-weight": "400",
  "text-align": "start",
  "text-transform": "none",
};
/** The author's own declarations are kept for these. Their computed values fit only the reader's window. */
const DECLARED = /^(?:(?:max-)?width|margin-.*|line-height|vertical-align|border-(?:collapse|.*spacing|.*radius))$/;
const ATTRIBUTES = `align alt border cellpadding cellspacing colspan data-cid data-remote height href rowspan title
  valign width`.split(/\s+/);
const SIDES = ["top", "right", "bottom", "left"];
/** These keep their name whatever their `display`. Table parts would not parse under another parent. */
const FIXED = /^(?:a|bd[io]|br|caption|col|colgroup|hr|img|table|tbody|td|tfoot|th|thead|tr)$/;
const NAMED_BLOCK = /^(?:blockquote|d[dlt]|h[1-6]|[ou]l|p|pre)$/;
const BLOCKS = "blockquote, dd, div, dl, dt, h1, h2, h3, h4, h5, h6, hr, li, ol, p, pre, table, ul";
const LINK_COLOUR = "rgb(0, 0, 238)";

interface Context extends Surroundings {
  /** An inert document, in which images do not load. */
  page: Document;
  inherited: Record<string, string>;
  /** The `text-decoration-line` of all ancestors that draw on the text. */
  lines: string;
  isInPre: boolean;
}

const keepsBreaks = ({ whiteSpace }: CSSStyleDeclaration): boolean => /^(?:pre|break-spaces)/.test(whiteSpace);

function nameOf({ localName }: Element, style: CSSStyleDeclaration): string {
  if (FIXED.test(localName)) return localName;
  if (/^(?:inline|contents|ruby)/.test(style.display)) {
    const raised = { super: "sup", sub: "sub" }[style.verticalAlign];
    return raised ?? (localName === "code" ? localName : "span");
  }
  if (style.display === "list-item" && localName !== "summary") return "li";
  return NAMED_BLOCK.test(localName) && (localName !== "pre" || keepsBreaks(style)) ? localName : "div";
}

/** Text with its line breaks, underline and strike-through as elements. */
function textNodes(text: string, style: CSSStyleDeclaration, { page, lines, isInPre }: Context): Node[] {
  const spaced = (line: string): string => line.replace(/\t/g, "    ").replace(/^ | (?= )/g, "\u00a0");
  const pieces = keepsBreaks(style) && !isInPre ? text.split("\n").map(spaced) : [text];
  let nodes: Node[] = pieces.flatMap((piece, at) => [...(at ? [page.createElement("br")] : []), new Text(piece)]);
  for (const [line, name] of Object.entries({ underline: "u", "line-through": "s" })) {
    if (!lines.includes(line) || !text.trim()) continue;
    const wrapper = page.createElement(name);
    wrapper.append(...nodes);
    nodes = [wrapper];
  }
  return nodes;
}

/** The text of a computed `content`. */
function contentText({ content }: CSSStyleDeclaration): string {
  const tokens = content.matchAll(/"((?:[^"\\]|\\.)*)"|(?<!no-)(open|close)-quote|url\([^)]*\)|\/.*/g);
  const decode = (text: string): string =>
    text.replace(/\\(?:([\da-f]{1,2}) ?|(.))/g, (_, hex, other) => other ?? String.fromCharCode(Number(`0x${hex}`)));
  return Array.from(tokens, ([, text = "", quote]) => (quote ? (quote === "open" ? "“" : "”") : decode(text))).join("");
}

function generated(element: Element, name: "::before" | "::after", context: Context): Node[] {
  const style = getComputedStyle(element, name);
  const text = contentText(style);
  if (!text || style.display === "none") return [];
  if (!isLegible(style, { ...context, opacity: context.opacity * Number(style.opacity) })) return [];
  const copy = context.page.createElement(style.display.startsWith("inline") ? "span" : "div");
  copy.append(...textNodes(text, style, { ...context, lines: `${context.lines} ${style.textDecorationLine}` }));
  return [copy];
}

function copyBox(element: HTMLElement, style: CSSStyleDeclaration, copy: HTMLElement): void {
  const keep = (name: string, unset = ""): void => {
    const value = style.getPropertyValue(name);
    if (value !== unset) copy.style.setProperty(name, value);
  };
  // A height would let text overlap, because `overflow` is not kept.
  const isSized = (name: string): boolean => name === "height" && !element.textContent.trim();
  for (const name of Array.from(element.style).filter((name) => DECLARED.test(name) || isSized(name))) {
    copy.style.setProperty(name, element.style.getPropertyValue(name));
  }
  keep("background-color", "rgba(0, 0, 0, 0)");
  if (!/^(?:[ou]l|td|th)$/.test(copy.localName) || style.padding !== "1px") keep("padding", "0px");
  if (style.display.startsWith("inline")) keep("margin", "0px");
  if (copy.localName === "p" && style.marginTop !== style.fontSize)
    for (const name of ["top", "bottom"]) keep(`margin-${name}`);
  if (copy.localName === "table") keep("border-collapse", "separate");
  for (const side of SIDES) {
    if (style.getPropertyValue(`border-${side}-width`) !== "0px") keep(`border-${side}`);
  }
}

/** Returns the values that the children inherit. */
function copyInherited(style: CSSStyleDeclaration, copy: HTMLElement, { inherited }: Context): Context["inherited"] {
  // A browser gives these elements a font or colour of their own.
  const own =
    copy.localName === "a" ? /^color$/ : /^(?:h\d|th)$/.test(copy.localName) ? /^font-(?:size|weight)$/ : null;
  const values = Object.keys(INHERITED).map((name) => [name, style.getPropertyValue(name)] as const);
  for (const [name, value] of values) {
    if ((value === inherited[name] && !own?.test(name)) || (copy.localName === "a" && value === LINK_COLOUR)) continue;
    // `align` also moves blocks. Browsers compute it to a value with their prefix.
    const align = /^-(?:webkit|moz)-(left|center|right)$/.exec(value)?.[1];
    if (align) copy.setAttribute("align", align);
    else copy.style.setProperty(name, value);
  }
  return Object.fromEntries(values);
}

/** The child nodes in the order in which they are shown. */
function ordered(element: Element, { display, flexDirection }: CSSStyleDeclaration): Node[] {
  if (element.matches("details:not([open])"))
    return Array.from(element.querySelectorAll(":scope > summary")).slice(0, 1);
  const nodes = Array.from(element.childNodes);
  if (!/flex|grid/.test(display)) return nodes;
  const order = (node: Node): number => (isElement(node) ? Number(getComputedStyle(node).order) : 0);
  nodes.sort((a, b) => order(a) - order(b));
  return display.includes("flex") && flexDirection.endsWith("reverse") ? nodes.reverse() : nodes;
}

// `instanceof` does not work across frames.
const isElement = (node: Node): node is HTMLElement => node.nodeType === Node.ELEMENT_NODE;

function children(element: HTMLElement, style: CSSStyleDeclaration, context: Context): Node[] {
  if (style.contentVisibility === "hidden") return [];
  const items = Array.from(element.children).filter((child) => getComputedStyle(child).display === "list-item");
  const numbers = ordinals(element, items);
  const showsText = isLegible(style, context);
  const copies = ordered(element, style).flatMap((node) => {
    if (isElement(node)) return copyElement(node, context, numbers.get(node));
    if (node.nodeType !== Node.TEXT_NODE) return [];
    // Hidden words still keep their neighbours apart.
    const text = showsText ? wordsIn(node as Text, context.area) : /\s/.test((node as Text).data) ? " " : "";
    return text ? textNodes(text, style, context) : [];
  });
  return [...generated(element, "::before", context), ...copies, ...generated(element, "::after", context)];
}

/** An inline box that is wider than its content keeps its neighbours apart. */
function hasSlack(element: Element): boolean {
  const range = element.ownerDocument.createRange();
  range.selectNodeContents(element);
  return element.getBoundingClientRect().width > range.getBoundingClientRect().width + 2;
}

function copyElement(element: HTMLElement, outer: Context, ordinal?: number): Node[] {
  const style = getComputedStyle(element);
  if (style.display === "none") return [];
  let name = nameOf(element, style);
  const isAtomic = style.display.startsWith("inline-");
  const isApart = isAtomic || style.cssFloat !== "none" || /^(?:absolute|fixed)$/.test(style.position);
  // A link has its underline anyway.
  const lines = name === "a" ? style.textDecorationLine.replace("underline", "") : style.textDecorationLine;
  const draft = outer.page.createElement(name);
  const context: Context = {
    ...outer,
    ...inside(element, style, outer),
    inherited: copyInherited(style, draft, outer),
    lines: isApart ? lines : `${outer.lines} ${lines}`,
    isInPre: outer.isInPre || name === "pre",
  };
  if (name === "br") return isDrawn(style, outer) ? [outer.page.createElement(name)] : [];
  draft.append(...children(element, style, context));
  const hasContent = draft.textContent.trim() || draft.querySelector("img");
  const isHidden = !isDrawn(style, /^(?:hr|img)$/.test(name) ? { ...context, area: outer.area } : context);
  // An empty cell keeps the others in their columns.
  if (!hasContent && !/^(?:col|colgroup|td|th)$/.test(name) && (isHidden || element.textContent.trim())) {
    return /\s/.test(draft.textContent) ? [new Text(" ")] : [];
  }
  if (/^(?:code|p|span|su[bp])$/.test(name) && draft.querySelector(BLOCKS)) name = "div";
  if (name !== "li" && !FIXED.test(name) && draft.querySelector(":scope > li[value]")) name = "ol";

  const copy = outer.page.createElement(name);
  for (const { name, value } of draft.attributes) copy.setAttribute(name, value);
  for (const { name, value } of element.attributes) if (ATTRIBUTES.includes(name)) copy.setAttribute(name, value);
  if (name === "img" && element.hasAttribute("src")) copy.setAttribute("src", element.getAttribute("src") ?? "");
  if (element.dir || style.direction !== getComputedStyle(element.parentElement ?? element).direction) {
    copy.dir = style.direction;
  }
  copyBox(element, style, copy);
  if (name === "a" && !style.textDecorationLine.includes("underline")) copy.style.textDecoration = "none";
  if (name === "li") {
    const marker = contentText(getComputedStyle(element, "::marker"));
    copy.style.listStyleType = marker ? JSON.stringify(marker) : style.listStyleType;
    if (!/^(?:disc|circle|square|none|")/.test(copy.style.listStyleType)) copy.setAttribute("value", String(ordinal));
  }
  copy.append(...draft.childNodes);
  // For the mail clients that ignore `value`.
  const start = name === "ol" && copy.querySelector(":scope > li")?.getAttribute("value");
  if (start) copy.setAttribute("start", start);

  if (/^(?:a|bd[io]|img)$/.test(name) && !/^(?:inline|contents)/.test(style.display) && !isApart) {
    const line = outer.page.createElement("div");
    line.append(copy);
    return [line];
  }
  const nodes = name === "span" && !copy.hasAttributes() ? Array.from(copy.childNodes) : [copy];
  return isAtomic && hasContent && hasSlack(element) ? [new Text(" "), ...nodes, new Text(" ")] : nodes;
}

/**
 * The result is not sanitised. `hasUnknownImages` says that the reader saw background images which `body` lacks, so
 * that text in the colour of its background may have been visible.
 */
export function flatten(body: HTMLElement, hasUnknownImages: boolean): string {
  const page = document.implementation.createHTMLDocument();
  const root = body.ownerDocument.documentElement;
  const around = inside(root, getComputedStyle(root), onPage("rgb(255, 255, 255)", hasUnknownImages));
  page.body.append(...copyElement(body, { ...around, page, inherited: INHERITED, lines: "", isInPre: false }));
  return page.body.innerHTML;
}
