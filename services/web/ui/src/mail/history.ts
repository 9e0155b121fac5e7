// Finds the earlier messages that an HTML reply repeats. A forward is the message itself, so it is never history.
import type { Purpose } from "./subject";
import { isForwardedText, startsWithHeader } from "./text";

/** Outlook and Yahoo put the history after one of these, without a blockquote. They mark a forward in the same way. */
const MARKERS = `[id$=divRplyFwdMsg], [id$=mail-editor-reference-message-container], .OutlookMessageHeader,
  .yahoo_quoted`;
/** Outlook for Windows only draws a line above the header fields. */
const RULED = 'div[style*="border-top"]';
const SIGNATURES = ".gmail_signature, .gmail_signature_prefix, .moz-signature, #Signature, #AppleMailSignature";

function around(body: HTMLElement, element: Element): [before: Range, after: Range] {
  const [before, after] = [body.ownerDocument.createRange(), body.ownerDocument.createRange()];
  before.selectNodeContents(body);
  before.setEndBefore(element);
  after.selectNodeContents(body);
  after.setStartAfter(element);
  return [before, after];
}

function trailingQuote(body: HTMLElement, purpose: Purpose): HTMLElement[] {
  const quote = [...body.querySelectorAll<HTMLElement>("blockquote:not(blockquote *)")].at(-1);
  // Editors also indent with a blockquote.
  if (!quote || (purpose === "new" && !quote.matches("[type=cite], .gmail_quote"))) return [];
  const [before, after] = around(body, quote);
  const rest = after.cloneContents();
  for (const signature of rest.querySelectorAll(SIGNATURES)) signature.remove();
  const isLast = /^\s*(?:$|--\s)/.test(rest.textContent ?? "");
  return isLast && before.toString().trim() && !isForwardedText(quote.textContent ?? "") ? [quote] : [];
}

/** The marker and all that follows it. Loose text gets an element, so that it can be hidden. */
function fromMarker(body: HTMLElement, marker: HTMLElement): HTMLElement[] {
  const found = [marker];
  if (marker.previousElementSibling?.tagName === "HR") found.push(marker.previousElementSibling as HTMLElement);
  for (let level: HTMLElement | null = marker; level && level !== body; level = level.parentElement) {
    for (let node = level.nextSibling; node; node = node.nextSibling) {
      if (node.nodeType !== Node.ELEMENT_NODE) {
        if (!node.textContent?.trim()) continue;
        const span = body.ownerDocument.createElement("span");
        node.before(span);
        span.append(node);
        node = span;
      }
      found.push(node as HTMLElement);
    }
  }
  return found;
}

/** The elements to fold. None unless the sender's own text comes first. */
export function history(body: HTMLElement, purpose: Purpose): HTMLElement[] {
  if (purpose === "forward") return [];
  const isMarker = (element: HTMLElement): boolean =>
    // biome-ignore lint/performance/useDomNodeTextContent: the fields are told apart by their line breaks
    !element.closest("blockquote") && (element.matches(MARKERS) || startsWithHeader(element.innerText));
  const candidates = purpose === "reply" ? [...body.querySelectorAll<HTMLElement>(`${MARKERS}, ${RULED}`)] : [];
  const marker = candidates.slice(0, 100).find(isMarker);
  if (!marker) return trailingQuote(body, purpose);
  return around(body, marker)[0].toString().trim() ? fromMarker(body, marker) : [];
}
