// The images of a signature. They are stored in it as data URLs, and an identity has at most 64 KiB.
import { parse } from "./html";
import { t } from "./messages";
import { dataFile, isEmbeddable } from "./paste";

/** Characters of a signature's HTML. The rest is for its plain text and the other fields. */
const MAX_SIGNATURE = 52_000;
const MAX_LOGO = 44_000;
/** The longer side in CSS pixels. The image keeps twice as many, for sharp screens. */
const MAX_SIDE = 240;
const MIN_SIDE = 32;
const MAX_FILE = 30 << 20;

/** The image as a data URL of at most `limit` characters, and the width at which it is shown. */
export async function logoOf(file: File, limit = MAX_LOGO): Promise<{ url: string; width: number }> {
  if (file.size > MAX_FILE) throw new Error(t.logoTooLarge);
  const image = isEmbeddable(file) && (await createImageBitmap(file).catch(() => undefined));
  if (!image) throw new Error(t.notImage(file.name));
  const longer = Math.max(image.width, image.height);
  const width = Math.ceil(image.width * Math.min(1, MAX_SIDE / longer));
  const canvas = document.createElement("canvas");
  let side = Math.min(longer, 2 * MAX_SIDE);
  do {
    [canvas.width, canvas.height] = [
      Math.ceil((image.width * side) / longer),
      Math.ceil((image.height * side) / longer),
    ];
    const context = canvas.getContext("2d");
    if (!context) break;
    context.imageSmoothingQuality = "high";
    context.drawImage(image, 0, 0, canvas.width, canvas.height);
    // Only a photo is known to have no transparent parts.
    const url = canvas.toDataURL(file.type === "image/jpeg" ? file.type : "image/png", 0.85);
    if (url.length <= limit) return { url, width };
    side *= 0.8;
  } while (side >= MIN_SIDE);
  throw new Error(t.logoTooLarge);
}

/** Scales a signature's images down until the server takes it. */
export async function fitLogos(html: string): Promise<string> {
  const root = parse(html);
  const excess = root.innerHTML.length - MAX_SIGNATURE;
  if (excess <= 0) return html;
  const images = [...root.querySelectorAll("img")].flatMap((image) => {
    const file = dataFile(image.src);
    return file ? [{ image, file, length: image.src.length }] : [];
  });
  const share = (images.reduce((sum, { length }) => sum + length, 0) - excess) / images.length;
  for (const { image, file } of images.filter(({ length }) => length > share)) {
    const { url, width } = await logoOf(file, share);
    image.src = url;
    if (!image.hasAttribute("width")) image.setAttribute("width", String(width));
  }
  return root.innerHTML;
}
