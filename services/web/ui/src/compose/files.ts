// The files of unsent messages. The browser keeps each, by its key, until the server has it in a message.
import { signal } from "@preact/signals";
import { upload } from "../jmap/blobs";
import { onDisk, urlsUnder } from "../offline/disk";
import { hasEnded } from "../shared/session";
import type { Attachment, LocalFile } from "./content";
import { localCopies } from "./local";
import { t } from "./messages";
import { outbox } from "./outgoing";

const inMemory = new Map<string, Promise<Blob | undefined>>();
/** An upload continues when its draft moves between a composer and the outbox. */
const transfers = new Map<string, { done: Promise<Attachment>; abort: AbortController }>();
/** From 0 to 1. */
export const progress = signal<Record<string, number>>({});

const urlOf = (key: string): string => `/unsent/${key}`;

/** Copies the content, because a File becomes unreadable when its original changes. */
export function keepFile(key: string, file: File): void {
  const copy = file.arrayBuffer().then(
    (bytes) => new Blob([bytes], { type: file.type }),
    () => undefined,
  );
  inMemory.set(key, copy);
  void onDisk(async (cache) => {
    const content = await copy;
    if (content && !hasEnded.peek()) await cache.put(urlOf(key), new Response(content));
  });
}

export function readFile(key: string): Promise<Blob | undefined> {
  return inMemory.get(key) ?? onDisk(async (cache) => (await cache.match(urlOf(key)))?.blob());
}

/** Starts the file's upload, or joins it. Those of one `writer` run in order. */
export function uploadFile(file: LocalFile, writer: string): Promise<Attachment> {
  const { key } = file;
  const known = transfers.get(key);
  if (known) return known.done;
  const abort = new AbortController();
  const onProgress = (part: number): void => {
    progress.value = { ...progress.value, [key]: part };
  };
  const read = async (): Promise<Blob> => (await readFile(key)) ?? Promise.reject(new Error(t.attachAgain));
  const uploaded = upload(read, { lane: `local-files-${writer}`, signal: abort.signal, onProgress });
  const done = uploaded.then(({ blobId, size }) => ({ ...file, blobId, size }));
  transfers.set(key, { done, abort });
  done.catch(() => transfers.delete(key));
  return done;
}

/** The next `uploadFile` starts again. */
export function forgetUpload(key: string): void {
  transfers.get(key)?.abort.abort();
  transfers.delete(key);
}

export function dropFiles(files: LocalFile[]): void {
  for (const { key } of files) {
    forgetUpload(key);
    inMemory.delete(key);
    void onDisk((cache) => cache.delete(urlOf(key)));
  }
}

/** A tab that closes at the wrong moment leaves files that no message needs. */
export function sweepFiles(): void {
  void onDisk(async (cache) => {
    const urls = await urlsUnder(cache, urlOf(""));
    if (!localCopies().length && !outbox.value.length) await Promise.all(urls.map((url) => cache.delete(url)));
  });
}
