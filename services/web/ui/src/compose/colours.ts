// Sanitising removes style sheets and background images, which a text colour may depend on.
import { isThemeColour } from "./themeColours";

let canvas: CanvasRenderingContext2D | null | undefined;

/** Red, green and blue up to 255, and alpha up to 1 unless it is opaque. An invalid colour is transparent. */
export function channels(colour: string | null | undefined): number[] | undefined {
  if (!colour) return undefined;
  canvas ??= document.createElement("canvas").getContext("2d");
  if (!canvas) return undefined;
  // The canvas ignores an invalid colour, and returns a valid one as #rrggbb or rgba().
  canvas.fillStyle = "transparent";
  canvas.fillStyle = colour.replace(/^(?=(?:[\da-f]{3}){1,2}$)/i, "#");
  const style = String(canvas.fillStyle);
  const hex = /^#(..)(..)(..)$/.exec(style)?.slice(1);
  return hex?.map((pair) => Number.parseInt(pair, 16)) ?? /^rgba\((.*)\)/.exec(style)?.[1]?.split(",").map(Number);
}

/** From 0 for black to 255 for white. Undefined if the colour is invalid or mostly transparent. */
function brightness(colour: string | null): number | undefined {
  const parts = channels(colour);
  const [red = 0, green = 0, blue = 0, alpha = 1] = parts ?? [];
  return parts && alpha >= 0.5 ? 0.299 * red + 0.587 * green + 0.114 * blue : undefined;
}

/** The brightness behind the element. A recipient's page is assumed to be white. */
function background(element: HTMLElement | null): number {
  if (!element) return 255;
  const legacy = element.matches("table, thead, tbody, tfoot, tr, td, th") ? element.getAttribute("bgcolor") : null;
  return brightness(element.style.backgroundColor) ?? brightness(legacy) ?? background(element.parentElement);
}

/** Removes the colours of web mail's own themes, and a white background on the white page. */
export function dropThemeColours(root: DocumentFragment): void {
  for (const element of root.querySelectorAll<HTMLElement>("[style]")) {
    const { style } = element;
    for (const name of Array.from(style)) {
      if (name.endsWith("color") && isThemeColour(style.getPropertyValue(name))) style.removeProperty(name);
    }
    if (
      style.backgroundColor === "rgb(255, 255, 255)" &&
      !element.hasAttribute("bgcolor") &&
      background(element.parentElement) === 255
    ) {
      style.removeProperty("background-color");
    }
  }
}

const MIN_DIFFERENCE = 50;

/** Removes the text colours that cannot be read on the background that is left. */
export function dropUnreadableColours(root: DocumentFragment): void {
  for (const element of root.querySelectorAll<HTMLElement>("[style], [color]")) {
    const isUnreadable = (colour: string | null): boolean => {
      const text = brightness(colour);
      return text !== undefined && Math.abs(text - background(element)) < MIN_DIFFERENCE;
    };
    if (isUnreadable(element.style.color)) element.style.removeProperty("color");
    if (isUnreadable(element.getAttribute("color"))) element.removeAttribute("color");
  }
}
