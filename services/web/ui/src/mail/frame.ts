// Works on a message's frame from outside: no script runs in it.

import { addLinks } from "./links";
import { narrow } from "./narrow";
import { Restyling } from "./Restyling";

/** Any height other than 0 shows what depends on it. */
const TRIAL_HEIGHT = "1000px";

const restylings = new WeakMap<HTMLElement, Restyling>();

/** Gives the elements that are sized or placed by the viewport the size of their content. Leaves the frame at 0. */
function ignoreViewport(frame: HTMLIFrameElement, root: HTMLElement): void {
  const styles = restylings.get(root) ?? new Restyling();
  restylings.set(root, styles);
  styles.undo();
  const elements = [root, ...root.querySelectorAll<HTMLElement>("body, body *")];
  frame.style.height = TRIAL_HEIGHT;
  const before = elements.map((element) => ({ element, top: element.offsetTop, height: element.offsetHeight }));
  frame.style.height = "0";
  const changes = before.map(({ element, top, height }) => {
    const isResized = element.offsetHeight !== height;
    const isMoved = isResized || element.offsetTop !== top;
    const position = isMoved || !element.offsetParent ? getComputedStyle(element).position : "";
    return { element, isResized, isPinned: position === "fixed" || (position === "absolute" && isMoved) };
  });
  for (const { element, isResized, isPinned } of changes) {
    if (isResized) styles.set(element, { height: "auto", "min-height": "0", "max-height": "none" });
    if (isPinned) styles.set(element, { position: "static", transform: "none" });
  }
}

const heightOf = (root: HTMLElement): number => Math.max(root.scrollHeight, root.ownerDocument.body.scrollHeight);

/** Sizes a frame to the document, whose width stays as it is. */
export function fitHeight(frame: HTMLIFrameElement, root: HTMLElement): void {
  ignoreViewport(frame, root);
  frame.style.height = `${heightOf(root)}px`;
}

/** Makes links of the bare addresses. They keep their colour, which suits the message's background. */
export function linkAddresses(body: HTMLElement): void {
  for (const link of addLinks(body)) {
    Object.assign(link, { target: "_blank", rel: "noopener noreferrer nofollow" });
    link.style.cssText = "display: inline; color: inherit; font: inherit; text-decoration: underline";
  }
}

/** Sizes the frame's box to the document. */
export function fit(box: HTMLElement, frame: HTMLIFrameElement, root: HTMLElement): void {
  // The box keeps its height meanwhile. Content that is sized by the viewport cannot make the frame grow for ever.
  ignoreViewport(frame, root);
  narrow(root.ownerDocument.body, "screen");
  const scrollbar = root.scrollWidth > box.clientWidth + 1 ? 18 : 0;
  const height = heightOf(root) + scrollbar + 1;
  frame.style.height = box.style.height = `${height}px`;
}

/** Follows a link to an anchor. The frame itself does not scroll, so the conversation does. */
export function onAnchorClick(event: MouseEvent): void {
  const link = (event.target as Element).closest("a");
  const href = link?.getAttribute("href");
  if (!link || !href?.startsWith("#")) return;
  event.preventDefault();
  const page = link.ownerDocument;
  const decoded = new URLSearchParams(`name=${href.slice(1).replace(/[+&]/g, encodeURIComponent)}`).get("name") ?? "";
  const names = [href.slice(1), decoded];
  const target = names.map((name) => page.getElementById(name) ?? page.getElementsByName(name)[0]).find(Boolean);
  (target ?? (/^#(?:top)?$/i.test(href) ? page.body : undefined))?.scrollIntoView();
}
