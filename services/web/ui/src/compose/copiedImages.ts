// An image that is copied from a message has a URL on this server, which no recipient can open.
import { isEmbeddable } from "./paste";

/** Whether the HTML may have such an image. */
export const hasCopiedImages = (html: string): boolean => html.includes("/jmap/download/");

export function isOwnUrl(url: string): boolean {
  try {
    return new URL(url, location.href).host === location.host;
  } catch {
    return false;
  }
}

/** Fails unless the blob is an image: pasted HTML can name any blob, with any type. */
async function dataUrl(url: string): Promise<string> {
  const blob = await (await fetch(url)).blob();
  (await createImageBitmap(blob)).close();
  if (!isEmbeddable(blob)) throw new TypeError(blob.type);
  return new Promise((resolve, reject) => {
    const reader = new FileReader();
    reader.onload = () => resolve(String(reader.result));
    reader.onerror = () => reject(reader.error);
    reader.readAsDataURL(blob);
  });
}

/** Narrower images are shown at their own size, so that the user sees what is sent. */
const MIN_WIDTH = 16;

/** Pasted HTML with those images as data URLs. The sanitiser reports the ones that could not be read. */
export async function withCopiedImages(html: string): Promise<string> {
  const { body } = new DOMParser().parseFromString(html, "text/html");
  for (const image of body.querySelectorAll<HTMLImageElement>("img:not([data-cid])")) {
    const url = image.getAttribute("src") ?? "";
    if (!isOwnUrl(url) || !hasCopiedImages(url)) continue;
    image.setAttribute("src", await dataUrl(url).catch(() => url));
    image.setAttribute("style", "max-width: 100%");
    image.removeAttribute("height");
    if (!(Number(image.getAttribute("width")) >= MIN_WIDTH)) image.removeAttribute("width");
  }
  return body.innerHTML;
}
