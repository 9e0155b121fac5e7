// Renders a message again, out of sight, to learn what its reader saw. The frame on the screen will not do: it may be
// collapsed, folded, scaled or darkened.
import { fitHeight } from "../mail/frame";
import { viewUrl } from "../mail/HtmlBody";
import type { Original } from "./body";
import { flatten } from "./flatten";
import { exportHtml } from "./html";
import { placeholder } from "./remote";

/** Pixels, for a message that is not on the screen. */
const WIDTH = 800;
/** The load event waits for the message's images. */
const LOAD_MS = 5000;
const DOWNLOAD = /^\/jmap\/download\/[^/]+\/([^/]+)\//;

function inert(html: string): DocumentFragment {
  const template = document.createElement("template");
  template.innerHTML = html;
  return template.content;
}

function loadOf(element: HTMLElement): Promise<unknown> {
  return new Promise((resolve) => {
    element.addEventListener("load", resolve);
    setTimeout(resolve, LOAD_MS);
  });
}

/** The document without remote images. Undefined if the server does not deliver it. */
async function load(frame: HTMLIFrameElement): Promise<Document | undefined> {
  await loadOf(frame);
  const page = frame.contentDocument;
  const isMessage = page?.contentType === "text/html" && page.title === "Message" && page.readyState !== "loading";
  return isMessage ? page : undefined;
}

/** Gives the images the attributes that `sanitise` reads. `safeHtml` has the same ones, except those between parts. */
function nameImages(page: Document, { safeHtml, attachments, htmlBody }: Original): void {
  const sources = Array.from(inert(safeHtml).querySelectorAll("img"), (image) => image.getAttribute("src") ?? "");
  const others = sources.filter((source) => !source.startsWith("cid:")).values();
  const { cids } = exportHtml(safeHtml);
  for (const image of Array.from(page.images)) {
    const [, blobId] = DOWNLOAD.exec(image.getAttribute("src") ?? "") ?? [];
    if (blobId) {
      const cid = [...attachments, ...htmlBody].find((part) => part.blobId === blobId)?.cid;
      if (cid && cids.has(cid)) image.dataset.cid = cid;
      else image.remove();
      continue;
    }
    const source = others.next().value;
    if (source && !image.src) image.dataset.remote = source;
  }
}

/** The message as HTML that needs no style sheet, and is not sanitised. Undefined if its document does not load. */
export async function seenHtml(email: Original): Promise<string | undefined> {
  const url = viewUrl(email.id);
  const frames = Array.from(document.querySelectorAll<HTMLIFrameElement>(".html-body iframe"));
  const shown = frames.find(({ src }) => new URL(src).pathname === url.split("?")[0]);
  const frame = document.createElement("iframe");
  // As in HtmlBody, it must never get allow-scripts.
  frame.sandbox.add("allow-same-origin");
  frame.src = url;
  frame.style.cssText = `width: ${shown?.clientWidth || WIDTH}px; border: 0; color-scheme: light`;
  const host = Object.assign(document.createElement("div"), { inert: true });
  host.style.cssText = "position: fixed; top: 0; width: 0; height: 0; overflow: hidden";
  host.attachShadow({ mode: "closed" }).append(frame);
  document.body.append(host);
  try {
    const page = await load(frame);
    if (!page) return undefined;
    nameImages(page, email);
    // The reader may have opened or closed these.
    const toggled = shown?.contentDocument?.querySelectorAll("details");
    for (const [at, details] of page.querySelectorAll("details").entries()) {
      details.open = toggled?.[at]?.open ?? details.open;
    }
    // A box that clips a blocked image would have no height.
    const blocked = Array.from(page.querySelectorAll<HTMLImageElement>("img[data-remote]"));
    for (const image of blocked) image.src = placeholder(image.getAttribute("width"), image.getAttribute("height"));
    const loads = blocked.map((image) => image.complete || loadOf(image));
    await Promise.all(loads);
    fitHeight(frame, page.documentElement);
    return flatten(page.body, Boolean(shown?.src.includes("images=1")));
  } finally {
    host.remove();
  }
}
