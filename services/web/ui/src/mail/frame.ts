// Works on a message's frame from outside: no script runs in it.
import { narrow } from "./narrow";

/** Sizes the frame's box to the document. */
export function fit(box: HTMLElement, frame: HTMLIFrameElement, root: HTMLElement): void {
  // The box keeps its height meanwhile. Content that is sized by the viewport cannot make the frame grow for ever.
  frame.style.height = "0";
  narrow(root.ownerDocument.body, "screen");
  const scrollbar = root.scrollWidth > box.clientWidth + 1 ? 18 : 0;
  const height = Math.max(root.scrollHeight, root.ownerDocument.body.scrollHeight) + scrollbar + 1;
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
