// Fits a message to its width. Only the wide elements shrink or scroll; the text around them keeps its size.
import { Restyling } from "./Restyling";

/** Newsletters are designed for at most this many pixels. On a screen, anything wider scrolls. */
const MAX_DESIGN_WIDTH = 820;
/** Each wide element costs a few layouts. */
const MAX_ELEMENTS = 300;

const restylings = new WeakMap<HTMLElement, Restyling>();
const widthOf = (element: Element): number => element.getBoundingClientRect().width;

function declared(image: HTMLElement, side: "width" | "height"): number {
  const size = image.style[side] || image.getAttribute(side) || "";
  const [, number, unit = "px"] = /^([\d.]+)(px|pt|in)?$/.exec(size) ?? [];
  return Number(number) * ({ pt: 4 / 3, in: 96 }[unit] ?? 1);
}

function scaleImages(body: HTMLElement, available: number, styles: Restyling): void {
  const images = Array.from(body.querySelectorAll<HTMLElement>("img, canvas"), (image) => ({
    image,
    shown: widthOf(image),
  }));
  for (const { image, shown } of images) {
    const [width, height] = [declared(image, "width"), declared(image, "height")];
    // A photo in a table would widen the table.
    const isPhoto = shown > Math.max(available, MAX_DESIGN_WIDTH);
    if (isPhoto) styles.set(image, { "max-width": `${available}px` });
    if ((isPhoto || shown < width - 1) && height > 0) {
      styles.set(image, { height: "auto", "aspect-ratio": width > 0 ? `${width} / ${height}` : "auto" });
    }
  }
}

/** The element's own scrolling box. */
function scroller(element: HTMLElement): HTMLElement {
  if (element.parentElement?.dataset.scroller) return element.parentElement;
  const box = element.ownerDocument.createElement("div");
  box.dataset.scroller = "true";
  box.style.cssText = "overflow: auto hidden";
  element.before(box);
  box.append(element);
  return box;
}

/** A table of values, and not a page layout. */
function isData(table: HTMLTableElement): boolean {
  if (table.querySelector("table")) return false;
  const columns = Array.from(table.rows).reduce((most, row) => Math.max(most, row.cells.length), 0);
  return columns > 4 || (columns > 1 && Number(table.getAttribute("border")) > 0);
}

/** The outermost blocks that end beyond `available`, each with the room that it has. */
function wideBlocks(parent: Element, left: number, available: number): [HTMLElement, room: number][] {
  return Array.from(parent.children as Iterable<HTMLElement>).flatMap((child) => {
    if (child.dataset.scroller && widthOf(child) <= available + 1 && child.style.maxWidth) return [];
    const box = child.getBoundingClientRect();
    const room = available - Math.min(Math.max(box.left - left, 0), available / 2);
    const isWide = box.width > room + 1 && getComputedStyle(child).display !== "inline";
    return isWide ? [[child, room]] : wideBlocks(child, left, available);
  });
}

/** Undoes its earlier changes first, so it can be repeated for another width. */
export function narrow(body: HTMLElement, medium: "screen" | "paper"): void {
  const styles = restylings.get(body) ?? new Restyling();
  restylings.set(body, styles);
  const scrolled = Array.from(body.querySelectorAll("[data-scroller]"), (box) => [box, box.scrollLeft] as const);
  styles.undo();
  const { left, width: available } = body.getBoundingClientRect();
  if (available <= 0) return;
  scaleImages(body, available, styles);
  const tables = Array.from(body.querySelectorAll("table")).filter((it) => widthOf(it) > available && isData(it));
  for (const table of tables.slice(0, MAX_ELEMENTS)) {
    if (medium === "screen") styles.set(scroller(table), { "max-width": `${available}px` });
    else
      for (const cell of table.querySelectorAll<HTMLElement>("td, th")) styles.set(cell, { "white-space": "normal" });
  }
  // The boxes of an earlier run hide the overflow.
  if (scrolled.length > 0 || body.scrollWidth > available + 1) {
    const blocks = wideBlocks(body, left, available).slice(0, MAX_ELEMENTS);
    for (const [block, room, width] of blocks.map(([block, room]) => [block, room, widthOf(block)] as const)) {
      if (medium === "screen") scroller(block);
      if (medium === "paper" || width <= MAX_DESIGN_WIDTH) styles.set(block, { zoom: String((room - 1) / width) });
    }
  }
  // Lines that do not wrap.
  if (medium === "paper" && body.scrollWidth > available + 1)
    styles.set(body, { zoom: String(available / body.scrollWidth) });
  for (const [box, scrollLeft] of scrolled) box.scrollLeft = scrollLeft;
}
