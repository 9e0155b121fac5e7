// Whether a reader can see a piece of a rendered message.
import { channels } from "./colours";

type Area = Pick<DOMRect, "left" | "top" | "right" | "bottom">;

/** What an element and its ancestors do to its content. */
export interface Surroundings {
  /** The area in which the content shows. */
  area: Area;
  /** The same for absolutely positioned content, which only positioned ancestors clip. */
  positionedArea: Area;
  opacity: number;
  /** The colour behind the content. Undefined if an image may be there. */
  background: string | undefined;
  /** Whether any element may have had a background image. */
  hasUnknownImages: boolean;
}

const PAGE: Area = { left: 0, top: 0, right: Infinity, bottom: Infinity };
/** The reader can scroll in every direction. */
const ANYWHERE: Area = { ...PAGE, left: -Infinity, top: -Infinity };
/** Pixels. Nothing smaller can be read. */
const MIN_SIZE = 2.5;
const MIN_OPACITY = 0.05;
/** Of 255, in any channel. */
const MIN_CONTRAST = 8;

export const onPage = (background: string, hasUnknownImages: boolean): Surroundings => ({
  area: PAGE,
  positionedArea: PAGE,
  opacity: 1,
  background,
  hasUnknownImages,
});

const common = (a: Area, b: Area): Area => ({
  left: Math.max(a.left, b.left),
  top: Math.max(a.top, b.top),
  right: Math.min(a.right, b.right),
  bottom: Math.min(a.bottom, b.bottom),
});

const isLarge = ({ left, top, right, bottom }: Area): boolean => Math.min(right - left, bottom - top) >= MIN_SIZE;

/** The part of the box that `clip` and `clip-path: inset()` leave. */
function cutOut(box: DOMRect, { clip, clipPath, position }: CSSStyleDeclaration): Area {
  const lengths = (list: string): (number | undefined)[] =>
    list.split(/[, ]+/).map((text) => (text === "auto" ? undefined : Number.parseFloat(text)));
  const rect = /^(?:absolute|fixed)$/.test(position) && /^rect\((.*)\)$/.exec(clip)?.[1];
  if (rect) {
    const [top = 0, right = box.width, bottom = box.height, left = 0] = lengths(rect);
    return { left: box.left + left, top: box.top + top, right: box.left + right, bottom: box.top + bottom };
  }
  const inset = /^inset\(([\d.px% ]+)\)/.exec(clipPath)?.[1];
  if (!inset) return ANYWHERE;
  const [top = "0", right = top, bottom = top, left = right] = inset.split(" ");
  const pixels = (text: string, whole: number): number =>
    Number.parseFloat(text) * (text.endsWith("%") ? whole / 100 : 1);
  return {
    left: box.left + pixels(left, box.width),
    top: box.top + pixels(top, box.height),
    right: box.right - pixels(right, box.width),
    bottom: box.bottom - pixels(bottom, box.height),
  };
}

/** The area for the content of a box that shows in `area`. */
function overflowArea(area: Area, box: DOMRect, { overflowX, overflowY, display }: CSSStyleDeclaration): Area {
  if (/^(?:inline|contents|table-row.*)$/.test(display)) return area;
  const sides = (overflow: string): Area => (overflow === "visible" ? ANYWHERE : box);
  const [{ left, right }, { top, bottom }] = [sides(overflowX), sides(overflowY)];
  const shown = common(area, { left, right, top, bottom });
  const reach = (overflow: string): Area => (/auto|scroll/.test(overflow) && isLarge(shown) ? ANYWHERE : shown);
  const [across, down] = [reach(overflowX), reach(overflowY)];
  return { left: across.left, right: across.right, top: down.top, bottom: down.bottom };
}

export function inside(element: Element, style: CSSStyleDeclaration, outer: Surroundings): Surroundings {
  const box = element.getBoundingClientRect();
  const isLifted = /^(?:absolute|fixed)$/.test(style.position);
  const cut = cutOut(box, style);
  const given = isLifted ? outer.positionedArea : outer.area;
  // Wide right-to-left content extends beyond the page's left edge.
  const isOpen = style.direction === "rtl" && !isLifted && given.left === PAGE.left;
  const own = common(isOpen ? { ...given, left: -Infinity } : given, cut);
  // The frame takes the whole page, and scales or scrolls wide content.
  const area = element.matches("html, body") ? own : overflowArea(own, box, style);
  const [, , , alpha = 1] = channels(style.backgroundColor) ?? [];
  const behind = alpha === 0 && !isLifted ? outer.background : undefined;
  return {
    hasUnknownImages: outer.hasUnknownImages,
    area,
    positionedArea: style.position === "static" ? common(outer.positionedArea, cut) : area,
    opacity: outer.opacity * Number(style.opacity),
    background: style.backgroundImage !== "none" ? undefined : alpha === 1 ? style.backgroundColor : behind,
  };
}

/** Whether anything with this style is drawn. */
export function isDrawn(style: CSSStyleDeclaration, { area, opacity }: Surroundings): boolean {
  return style.visibility === "visible" && opacity >= MIN_OPACITY && isLarge(area);
}

/** Whether text with this style can be read, wherever it is. */
export function isLegible(style: CSSStyleDeclaration, around: Surroundings): boolean {
  if (!isDrawn(style, around) || Number.parseFloat(style.fontSize) < MIN_SIZE) return false;
  const [text, behind] = [channels(style.color), !around.hasUnknownImages && channels(around.background)];
  // A gradient can be the text's paint.
  if ((text?.[3] ?? 1) < MIN_OPACITY) return style.backgroundClip === "text";
  return !text || !behind || [0, 1, 2].some((at) => Math.abs((text[at] ?? 0) - (behind[at] ?? 0)) >= MIN_CONTRAST);
}

/** The words of the node that are within the area. */
export function wordsIn(node: Text, area: Area): string {
  const range = node.ownerDocument.createRange();
  const isShown = (box: Area): boolean => isLarge(common(box, area));
  range.selectNodeContents(node);
  const lines = Array.from(range.getClientRects());
  if (!lines.some(isShown)) return node.data.trim() ? "" : node.data;
  if (lines.every((line) => isShown(line) && line.right <= area.right)) return node.data;
  return node.data.replace(/\S+/g, (word, at: number) => {
    range.setStart(node, at);
    range.setEnd(node, at + word.length);
    return Array.from(range.getClientRects()).some(isShown) ? word : "";
  });
}
