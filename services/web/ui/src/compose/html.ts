// HTML bodies: what may enter the editor, and what leaves it.
import DOMPurify from "dompurify";
import { addLinks } from "../mail/links";
import { dropThemeColours, dropUnreadableColours } from "./colours";
import { isOwnUrl } from "./copiedImages";
import { markerText, ordinals } from "./markers";
import { isRemote, placeholder } from "./remote";
import { quoteText } from "./text";

const TAGS = `a b bdi bdo blockquote br caption code col colgroup dd del div dl dt em font h1 h2 h3 h4 h5 h6 hr i img
  ins li ol p pre q s small span strike strong sub sup table tbody td tfoot th thead tr u ul`;
/** These become `div`. Without an element, their text would run together. */
const OTHER_BLOCKS = "address article aside center details figcaption figure footer header main nav section summary";
const ATTRIBUTES = `align alt bgcolor border cellpadding cellspacing color colspan data-cid data-part data-remote dir face
  height href reversed rowspan size src start style title type valign value width`;
/** Nothing that positions, hides or loads. */
const STYLES =
  /^(?:color|background-color|(?:font|text|padding|margin|border|list-style)(?:-.*)?|line-height|vertical-align|white-space.*|(?:max-)?width|height|direction)$/;

function restrictStyle({ style }: HTMLElement): void {
  for (const name of Array.from(style)) {
    if (
      !STYLES.test(name) ||
      /image|indent/.test(name) ||
      /url\(|var\(|(?:^|\s)-\d/.test(style.getPropertyValue(name))
    ) {
      style.removeProperty(name);
    }
  }
}

/**
 * Sanitises HTML from any source. The result belongs to an inert document.
 * An image stays if it is embedded, or if `imageUrl` knows its Content-ID. A remote image becomes a placeholder
 * until `exportHtml`. `onLost` is called for any other.
 */
export function sanitise(
  html: string,
  imageUrl: (cid: string) => string | undefined,
  onLost?: () => void,
): DocumentFragment {
  const clean = DOMPurify.sanitize(html, {
    ALLOWED_TAGS: `${TAGS} ${OTHER_BLOCKS}`.split(/\s+/),
    ALLOWED_ATTR: ATTRIBUTES.split(/\s+/),
    ALLOW_DATA_ATTR: false,
    ALLOW_ARIA_ATTR: false,
    RETURN_DOM_FRAGMENT: true,
  });
  const fragment = clean ?? document.createElement("template").content;
  for (const element of fragment.querySelectorAll<HTMLElement>("[style]")) {
    // Without its style, hidden content would show.
    if (element.style.display === "none") element.remove();
    restrictStyle(element);
    // Drops the declarations that this browser could not parse.
    element.setAttribute("style", element.style.cssText);
  }
  for (const block of fragment.querySelectorAll(OTHER_BLOCKS.replaceAll(" ", ","))) {
    const div = fragment.ownerDocument.createElement("div");
    for (const { name, value } of block.attributes) div.setAttribute(name, value);
    if (block.tagName === "CENTER") div.setAttribute("align", "center");
    div.append(...block.childNodes);
    block.replaceWith(div);
  }
  dropThemeColours(fragment);
  dropUnreadableColours(fragment);
  for (const link of fragment.querySelectorAll("a")) {
    if (!/^(?:https?|mailto|tel):/i.test(link.getAttribute("href") ?? "")) link.removeAttribute("href");
  }
  for (const image of fragment.querySelectorAll("img")) {
    const source = image.getAttribute("src") ?? "";
    const cid = image.dataset.cid ?? (/^cid:/i.test(source) ? decodeCid(source.slice(4)) : undefined);
    const url = cid && imageUrl(cid);
    const remote = image.dataset.remote ?? source.trim();
    image.alt ||= "";
    delete image.dataset.remote;
    if (url) {
      image.dataset.cid = cid;
      image.setAttribute("src", url);
    } else if (!cid && isRemote(remote) && !isOwnUrl(remote)) {
      image.dataset.remote = remote;
      image.setAttribute("src", placeholder(image.getAttribute("width"), image.getAttribute("height")));
    } else if (!/^data:image\/(?:png|jpeg|gif|webp);/i.test(source)) {
      image.replaceWith(image.alt);
      onLost?.();
    }
  }
  return fragment;
}

// RFC 2392 section 2.
const cidUrl = (cid: string): string => `cid:${encodeURIComponent(cid).replaceAll("%40", "@")}`;

function decodeCid(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}

/** Sanitised HTML in an element of an inert document, with cid: URLs. */
export function parse(html: string): HTMLElement {
  const fragment = sanitise(html, cidUrl);
  const root = fragment.ownerDocument.createElement("div");
  root.append(fragment);
  return root;
}

/** The body as it is sent, and the Content-IDs of its images. Images that are not `attached` are left out. */
export function exportHtml(html: string, attached?: Set<string | null>): { html: string; cids: Set<string> } {
  const root = parse(html);
  for (const image of root.querySelectorAll<HTMLElement>("img[data-cid]")) {
    if (attached && !attached.has(image.dataset.cid ?? "")) image.remove();
  }
  for (const image of root.querySelectorAll<HTMLElement>("img[data-remote]")) {
    image.setAttribute("src", image.dataset.remote ?? "");
  }
  const cids = new Set(Array.from(root.querySelectorAll("img"), (image) => image.dataset.cid ?? ""));
  for (const element of root.querySelectorAll("[data-cid], [data-part], [data-remote]")) {
    for (const name of ["data-cid", "data-part", "data-remote"]) element.removeAttribute(name);
  }
  for (const quote of root.querySelectorAll("blockquote")) {
    quote.setAttribute("type", "cite");
    quote.setAttribute("style", "margin:0 0 0 .8ex;border-left:2px solid #ccc;padding-left:1ex");
  }
  // The editor makes a link only when a space follows it.
  addLinks(root, /^http/i);
  return { html: root.innerHTML, cids };
}

const BLOCK = /^(?:BLOCKQUOTE|CAPTION|D[DLT]|DIV|H[1-6R]|LI|[OU]L|P|PRE|TABLE|TR)$/;

/** The text that an element adds around the text of its children. */
function decorate(element: Element, text: string, ordinal = 1): string {
  switch (element.tagName) {
    case "BLOCKQUOTE":
      return quoteText(text);
    case "HR":
      return "----";
    case "IMG":
      return element.getAttribute("alt") ? `[${element.getAttribute("alt")}]` : "";
    case "TD":
    case "TH":
      return element.nextElementSibling ? `${text.trimEnd()}\t` : text;
    case "LI": {
      const list = element.parentElement;
      const types = [element as HTMLElement, list].map((it) => it?.style.listStyleType || it?.getAttribute("type"));
      return markerText(types.find(Boolean) ?? (list?.tagName === "OL" ? "decimal" : "disc"), ordinal) + text.trimEnd();
    }
    case "DEL":
    case "S":
    case "STRIKE":
      return text.replace(/\S(?:.*\S)?/g, "~~$&~~");
    case "SUP":
      return text.replace(/^(?=[\d+−-])/, "^");
    case "OL":
    case "UL":
      return element.parentElement?.closest("ol, ul") ? text.replace(/^(?=.)/gm, "  ") : text;
    case "A": {
      const target = element.getAttribute("href");
      const bare = (url: string): string => url.trim().replace(/^(?:mailto:|tel:|https?:\/\/)|\/$/gi, "");
      return target && bare(target) !== bare(text) ? `${text} <${target}>` : text;
    }
    default:
      return /^(?:P|H\d)$/.test(element.tagName) ? `${text.trimEnd()}\n\n` : text;
  }
}

function textOf(parent: Element): string {
  const parts: string[] = [];
  const isLineStart = (): boolean => parts.at(-1)?.endsWith("\n") ?? true;
  const add = (text: string): unknown => text && parts.push(text);
  const isPreformatted = parent.closest("pre, [style*='white-space: pre']");
  const numbers = ordinals(
    parent,
    Array.from(parent.children).filter(({ tagName }) => tagName === "LI"),
  );
  for (const node of parent.childNodes) {
    if (!(node instanceof Element)) {
      const text = node.textContent ?? "";
      const collapsed = text.replace(/[ \t\r\n]+/g, " ");
      const isBlockStart = isLineStart() && (parts.length > 0 || BLOCK.test(parent.tagName));
      add(isPreformatted ? text : isBlockStart ? collapsed.replace(/^ /, "") : collapsed);
    } else if (node.tagName === "BR") add("\n");
    else if (BLOCK.test(node.tagName)) {
      if (!isLineStart()) add("\n");
      add(decorate(node, textOf(node), numbers.get(node)));
      if (!isLineStart()) add("\n");
    } else add(decorate(node, textOf(node)));
  }
  return parts.join("");
}

/** The plain text alternative. */
export function htmlToText(html: string): string {
  return textOf(parse(html)).replaceAll("\u00a0", " ").trimEnd();
}
