import { downloadZip } from "client-zip";
import { download } from "../jmap/blobs";
import type { MailFile } from "./files";
import { t } from "./messages";
import { uniqueNames } from "./zipNames";

/** Saves the files as one archive, or nothing if one of them cannot be read. */
export async function downloadAll(files: MailFile[]): Promise<void> {
  const names = uniqueNames(files.map(({ name }) => name));
  const entries = [];
  for (const [at, { blobId }] of files.entries()) entries.push({ name: names[at], input: await download(blobId) });
  const href = URL.createObjectURL(await downloadZip(entries).blob());
  Object.assign(document.createElement("a"), { href, download: `${t.attachments}.zip` }).click();
  // The browser may first ask where to save it.
  setTimeout(() => URL.revokeObjectURL(href), 60_000);
}
