// Many mail clients do not show a `data:` image, such as a signature's logo. It is sent as a part (RFC 2387).
import { upload } from "../jmap/blobs";
import { type Attachment, type Content, newMessageId, randomId } from "./content";
import { parse } from "./html";
import { dataFile } from "./paste";

/** The server keeps an upload for a day, but may drop it earlier for newer ones. */
const REUSE_MS = 600_000;
const uploaded = new Map<string, { blobId: string; at: number }>();

async function blobOf(url: string, file: File): Promise<string> {
  for (const [key, { at }] of uploaded) if (Date.now() - at > REUSE_MS) uploaded.delete(key);
  const known = uploaded.get(url) ?? { blobId: (await upload(file, { lane: "local-images" })).blobId, at: Date.now() };
  uploaded.set(url, known);
  return known.blobId;
}

/** The content with one attachment for each distinct `data:` image. */
export async function withImageParts(content: Content, address: string): Promise<Content> {
  if (content.format !== "html" || !/data:image/i.test(content.body)) return content;
  const root = parse(content.body);
  const parts = new Map<string, Attachment>();
  for (const image of root.querySelectorAll<HTMLImageElement>("img:not([data-cid], [data-remote])")) {
    const url = image.getAttribute("src") ?? "";
    const file = dataFile(url);
    if (file && !parts.has(url)) {
      const { name, type, size } = file;
      parts.set(url, {
        key: randomId(),
        blobId: await blobOf(url, file),
        name,
        type,
        size,
        cid: newMessageId(address),
      });
    }
    const cid = parts.get(url)?.cid;
    if (cid) image.dataset.cid = cid;
    else image.replaceWith(image.alt);
  }
  return { ...content, body: root.innerHTML, attachments: [...content.attachments, ...parts.values()] };
}
