import { type Attempt, type Lane, perform } from "../actions";
import { timeoutMs } from "../actions/retry";
import { HttpError, parseJson, refusal } from "../shared/http";
import { session } from "./client";

export interface Uploaded {
  blobId: string;
  type: string;
  size: number;
}

export function downloadUrl(blobId: string, name: string, type: string, accountId = session().accountId): string {
  // A browser would resolve "." and ".." as path segments.
  const file = /^\.*$/.test(name) ? "file" : name;
  const path = [accountId, blobId, file].map(encodeURIComponent).join("/");
  return `/jmap/download/${path}?${new URLSearchParams({ type })}`;
}

interface Options {
  /** From 0 to 1. */
  onProgress?: (done: number) => void;
  signal?: AbortSignal;
  lane?: Lane;
}

/** Uploads to the user's own account, as an action of the queue. A function gives the content when it is needed. */
export function upload(
  content: Blob | (() => Promise<Blob>),
  { lane = "local-uploads", onProgress, signal }: Options = {},
): Promise<Uploaded> {
  const work = async (attempt: Attempt): Promise<Uploaded> =>
    parseJson(await post(content instanceof Blob ? content : await content(), attempt, onProgress));
  return perform(lane, work, signal);
}

/** Uses XMLHttpRequest, because fetch reports no upload progress. The timeout starts again with each progress. */
function post(content: Blob, { lane, signal, requests }: Attempt, onProgress: Options["onProgress"]): Promise<string> {
  signal.throwIfAborted();
  return new Promise((resolve, reject) => {
    const request = new XMLHttpRequest();
    request.open("POST", `/jmap/upload/${session().ownId}`);
    request.setRequestHeader("X-Requested-With", "postino");
    request.setRequestHeader("Content-Type", content.type || "application/octet-stream");
    const abort = (): void => request.abort();
    let timer: ReturnType<typeof setTimeout> | undefined;
    const advance = (done: number): void => {
      onProgress?.(done);
      clearTimeout(timer);
      timer = setTimeout(abort, timeoutMs(lane, requests.timeouts));
    };
    request.upload.onprogress = (event) => advance(event.loaded / Math.max(event.total, 1));
    request.onabort = () => requests.timeouts++;
    request.onloadend = () => {
      clearTimeout(timer);
      signal.removeEventListener("abort", abort);
      const { status, responseText } = request;
      if (status >= 200 && status < 300) resolve(responseText);
      else reject(refusal(status, responseText));
    };
    signal.addEventListener("abort", abort);
    advance(0);
    request.send(content);
  });
}

/** The bytes of a blob of the open account. */
export async function download(blobId: string): Promise<Uint8Array<ArrayBuffer>> {
  const response = await fetch(downloadUrl(blobId, "file", "application/octet-stream")).catch(() => {
    throw new HttpError(0, "");
  });
  if (!response.ok) throw refusal(response.status, await response.text());
  return new Uint8Array(await response.arrayBuffer());
}
