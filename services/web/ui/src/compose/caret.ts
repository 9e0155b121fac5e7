// A draft's editor is built anew when it moves between the conversation and the dock. The caret keeps its place.
import type { Draft } from "./Draft";

/** The number of a block in the rich text, and the characters before the caret in it. */
const places = new WeakMap<Draft, { block: number; offset: number }>();
const BLOCKS = "div, p, li, td, th, pre, h1, h2, h3, h4, h5, h6";

export const hasCaret = (draft: Draft): boolean => places.has(draft);

export function noteCaret(draft: Draft, body: HTMLElement): void {
  if (document.activeElement !== body) return;
  if (body instanceof HTMLTextAreaElement) {
    places.set(draft, { block: 0, offset: body.selectionEnd });
    return;
  }
  const { focusNode, focusOffset = 0 } = getSelection() ?? {};
  const element = (focusNode instanceof Element ? focusNode : focusNode?.parentElement)?.closest(BLOCKS);
  const block = element ? [...body.querySelectorAll(BLOCKS)].indexOf(element) : -1;
  if (!focusNode || !element || block < 0) return;
  const before = new Range();
  before.setStart(element, 0);
  before.setEnd(focusNode, focusOffset);
  places.set(draft, { block, offset: String(before).length });
}

/** `body` must have the focus. */
export function restoreCaret(draft: Draft, body: HTMLElement): void {
  const place = places.get(draft);
  let offset = place?.offset ?? 0;
  if (body instanceof HTMLTextAreaElement) body.setSelectionRange(offset, offset);
  const block = place && body.querySelectorAll(BLOCKS)[place.block];
  if (!block) return;
  const texts = document.createTreeWalker(block, NodeFilter.SHOW_TEXT);
  let at: [Node, number] = [block, 0];
  while (offset > 0 && texts.nextNode()) {
    const { length } = texts.currentNode as Text;
    at = [texts.currentNode, Math.min(offset, length)];
    offset -= length;
  }
  getSelection()?.collapse(...at);
}
