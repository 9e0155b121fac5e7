import { download } from "../jmap/blobs";
import type { MailFile } from "./files";
import { t } from "./messages";
import { type Entry, zip } from "./zip";

/** Saves the files as one archive, or nothing if one of them cannot be read. */
export async function downloadAll(files: MailFile[]): Promise<void> {
  const entries: Entry[] = [];
  for (const { blobId, name } of files) entries.push({ name, bytes: await download(blobId) });
  const href = URL.createObjectURL(zip(entries, new Date()));
  Object.assign(document.createElement("a"), { href, download: `${t.attachments}.zip` }).click();
  // The browser may first ask where to save it.
  setTimeout(() => URL.revokeObjectURL(href), 60_000);
}
