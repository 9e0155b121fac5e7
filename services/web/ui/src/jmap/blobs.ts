import { HttpError, refusal } from "../shared/http";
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
}

/** Uploads to the user's own account. Uses XMLHttpRequest, because fetch reports no upload progress. */
export function upload(content: Blob, { onProgress, signal }: Options = {}): Promise<Uploaded> {
  return new Promise((resolve, reject) => {
    const request = new XMLHttpRequest();
    request.open("POST", `/jmap/upload/${session().ownId}`);
    request.setRequestHeader("X-Requested-With", "postino");
    request.setRequestHeader("Content-Type", content.type || "application/octet-stream");
    request.upload.onprogress = (event) => onProgress?.(event.loaded / Math.max(event.total, 1));
    request.onload = () =>
      request.status < 300
        ? resolve(JSON.parse(request.responseText))
        : reject(refusal(request.status, request.responseText));
    request.onerror = () => reject(new HttpError(0, ""));
    request.onabort = () => reject(signal?.reason);
    signal?.addEventListener("abort", () => request.abort());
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
