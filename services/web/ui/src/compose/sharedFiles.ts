// A draft is in the user's own account, so it needs copies of the files that it takes from a shared one.
import { sharedId } from "../jmap/accounts";
import { call, JmapError } from "../jmap/client";
import type { Failure } from "../jmap/types";
import type { Attachment } from "./content";

interface Copied {
  copied: Record<string, string> | null;
  notCopied: Record<string, Failure> | null;
}

/** The id in the user's own account of a blob of the open one (RFC 8620 section 6.3). */
export async function ownBlob(blobId: string): Promise<string> {
  if (!sharedId) return blobId;
  const { copied, notCopied } = await call<Copied>("Blob/copy", { fromAccountId: sharedId, blobIds: [blobId] });
  const copy = copied?.[blobId];
  if (!copy) throw new JmapError(notCopied?.[blobId] ?? { type: "serverFail" });
  return copy;
}

export async function ownFiles(files: Attachment[]): Promise<Attachment[]> {
  const own: Attachment[] = [];
  for (const file of files) own.push({ ...file, blobId: await ownBlob(file.blobId) });
  return own;
}
