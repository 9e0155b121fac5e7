import { download } from "../jmap/blobs";
import { call } from "../jmap/client";
import type { Email, GetResponse } from "../jmap/types";
import { isSameMessage } from "./copies";

/** Larger messages are not downloaded for a comparison. */
const MAX_BYTES = 10 * 1024 * 1024;

/** Whether two emails are known to be one message. */
export async function confirmCopy(ids: [string, string]): Promise<boolean> {
  const properties = ["blobId", "size"] as const;
  const { list } = await call<GetResponse<Pick<Email, (typeof properties)[number]>>>("Email/get", { ids, properties });
  if (list.some(({ size }) => size > MAX_BYTES)) return false;
  const [one, other] = await Promise.all(list.map(({ blobId }) => download(blobId)));
  return Boolean(one && other && isSameMessage(one, other));
}
