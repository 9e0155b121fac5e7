import type { JSX } from "preact";
import { downloadUrl, upload } from "../jmap/blobs";
import { Avatar } from "../mail/Avatar";
import { type Draft, type Entry, emailOf, entriesOf, nameOf } from "./card";
import { t } from "./messages";

/** In pixels. */
const SIDE = 512;

/** A photo at a URL is not shown, because its server would learn of the visit. */
export function Photo({ card, accountId }: { card: Draft; accountId: string }): JSX.Element {
  const photo = entriesOf(card, "media").find(({ kind, blobId }) => kind === "photo" && blobId);
  if (!photo?.blobId) return <Avatar address={{ name: nameOf(card), email: emailOf(card) }} />;
  return (
    <img
      class="avatar"
      alt=""
      loading="lazy"
      src={downloadUrl(photo.blobId, "photo", photo.mediaType ?? "", accountId)}
    />
  );
}

/** Uploads the middle square of an image as a small JPEG, which also removes its metadata. */
export async function uploadPhoto(file: File): Promise<Entry> {
  const image = await createImageBitmap(file).catch(() => Promise.reject(new Error(t.notAnImage)));
  const square = Math.min(image.width, image.height);
  const side = Math.min(square, SIDE);
  const canvas = new OffscreenCanvas(side, side);
  const context = canvas.getContext("2d");
  if (!context) throw new Error(t.notAnImage);
  context.fillStyle = "#fff";
  context.fillRect(0, 0, side, side);
  context.imageSmoothingQuality = "high";
  context.drawImage(image, (image.width - square) / 2, (image.height - square) / 2, square, square, 0, 0, side, side);
  const { blobId, type } = await upload(await canvas.convertToBlob({ type: "image/jpeg", quality: 0.85 }));
  return { kind: "photo", blobId, mediaType: type };
}
