// The user's own cache. Unlike localStorage, it reaches the disk at once, and can be erased from there.
import { hasEnded, me } from "../shared/session";
import { fileCache } from "./caches";

let lastAccess: Promise<unknown> = Promise.resolve();

/** Accesses run in order. Without HTTPS or free space they fail, and give undefined. */
export function onDisk<T>(access: (cache: Cache) => Promise<T>): Promise<T | undefined> {
  const done = lastAccess
    .then(async () => (hasEnded.peek() ? undefined : access(await caches.open(fileCache(me.peek()?.address)))))
    .catch(() => undefined);
  lastAccess = done;
  return done;
}

export const urlsUnder = async (cache: Cache, path: string): Promise<URL[]> =>
  (await cache.keys()).map(({ url }) => new URL(url)).filter(({ pathname }) => pathname.startsWith(path));
