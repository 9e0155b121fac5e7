// A crash loses up to minutes of Chromium's writes to localStorage. So the outbox's actions are in the cache too.
// Either side can be out of date, so each marks an ended action for as long as the other may still have it.
import { onDisk, urlsUnder } from "../offline/disk";
import { hasSecret, readSealed, seal, unseal, writeSealed } from "../offline/sealed";
import { readItem, writeItem } from "../shared/stored";
import type { Action } from "./Queue";

export type Entry<D = unknown> = Action<D> & { revision?: number };

const [WAITING, ENDED] = ["/waiting", "/ended"];
const MARK_MS = 86_400_000;

const urlOf = (path: string, key: string): string => `${path}?${new URLSearchParams({ key })}`;
const keyOf = (url: URL): string => url.searchParams.get("key") ?? "";
export const markOf = (key: string): string => `postino.ended ${key}`;
const isJournaled = (action?: Action): boolean => hasSecret() && ["sends", "urgent"].includes(action?.lane ?? "");

/** False if localStorage refuses it. */
export function writeAction(key: string, action: Entry): boolean {
  const entry = { ...action, revision: (action.revision ?? 0) + 1 };
  if (!writeSealed(key, entry)) return false;
  if (isJournaled(entry)) void onDisk((cache) => cache.put(urlOf(WAITING, key), new Response(seal(entry))));
  return true;
}

async function markEnded(cache: Cache, key: string): Promise<void> {
  await cache
    .put(`${urlOf(ENDED, key)}&at=${Date.now()}`, new Response())
    .finally(() => cache.delete(urlOf(WAITING, key)));
  writeItem(markOf(key), undefined);
}

export function eraseAction(key: string): void {
  const action = readSealed<Action>(key);
  writeSealed(key, undefined);
  if (!isJournaled(action)) return;
  writeItem(markOf(key), true);
  void onDisk((cache) => markEnded(cache, key));
}

/** The actions that wait and those that have ended, by their keys in localStorage. Removes old marks. */
export async function readJournal<D>(cache: Cache): Promise<{ waiting: Map<string, Entry<D>>; ended: Set<string> }> {
  const [waiting, ended] = [new Map<string, Entry<D>>(), new Set<string>()];
  for (const url of await urlsUnder(cache, ENDED)) {
    ended.add(keyOf(url));
    const isOld = Date.now() - Number(url.searchParams.get("at")) > MARK_MS;
    if (isOld && !readSealed(keyOf(url))) void onDisk(() => cache.delete(url));
  }
  for (const url of await urlsUnder(cache, WAITING)) {
    const key = keyOf(url);
    const entry = unseal<Entry<D>>((await (await cache.match(url))?.text()) ?? "");
    if (ended.has(key) || readItem(markOf(key))) void onDisk(() => markEnded(cache, key));
    else if (entry) waiting.set(key, entry);
  }
  return { waiting, ended };
}
