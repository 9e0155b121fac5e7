import { downloadUrl, type Uploaded, upload } from "../jmap/blobs";
import { refusal } from "../shared/http";

/** Uploads a copy of a stored message without the fields that only the copy in Sent has, such as Bcc. */
export async function withoutPrivateFields(blobId: string): Promise<Uploaded> {
  const response = await fetch(downloadUrl(blobId, "message.eml", "message/rfc822"));
  if (!response.ok) throw refusal(response.status, await response.text());
  const bytes = new Uint8Array(await response.arrayBuffer());
  // One character per byte, so that positions in the text are positions in the message.
  const text = new TextDecoder("latin1").decode(bytes);
  const end = text.search(/\n\r?\n/);
  const header = end < 0 ? text : text.slice(0, end + 1);
  const kept: Uint8Array<ArrayBuffer>[] = [];
  let from = 0;
  for (const field of header.matchAll(/(?<=^|\n)(?:bcc|x-draft-writer)[ \t]*:[^\n]*(\n[ \t][^\n]*)*\n?/gi)) {
    kept.push(bytes.subarray(from, field.index));
    from = field.index + field[0].length;
  }
  return upload(new Blob([...kept, bytes.subarray(from)], { type: "message/rfc822" }));
}
