// Makes the stored drafts and actions readable, and repairs the outbox after a crash of the browser.
import { type Entry, readJournal } from "../actions/journal";
import { prefixOf } from "../actions/storage";
import { lockOf } from "../actions/tabs";
import { onDisk } from "../offline/disk";
import { loadSecret, readSealed, writeSealed } from "../offline/sealed";
import { me } from "../shared/session";
import type { Versioned } from "./content";
import { forget } from "./local";

async function repair(cache: Cache): Promise<void> {
  const { waiting, ended } = await readJournal<Versioned>(cache);
  const { held = [] } = await navigator.locks.query();
  const isRunning = (entry?: Entry): boolean => held.some(({ name }) => entry && name === lockOf(entry.tab));
  for (const key of ended) {
    const stale = readSealed<Entry<Versioned>>(key);
    if (!stale || isRunning(stale)) continue;
    const hasSuccessor = [...waiting.values()].some(({ data }) => data.messageId === stale.data.messageId);
    // It may be the only copy of a canceled message.
    writeSealed(key, hasSuccessor ? undefined : { ...stale, data: { ...stale.data, isStale: true } });
  }
  for (const [key, entry] of waiting) {
    const known = readSealed<Entry>(key);
    if (isRunning(entry) || isRunning(known) || (known?.revision ?? 0) >= (entry.revision ?? 0)) continue;
    // The crash has also undone the removal of the draft's copy.
    forget(entry.data.messageId);
    writeSealed(key, entry);
  }
}

let opening: Promise<unknown> | undefined;

/** Await it before any use of stored drafts or actions. The user must be known. */
export function openStorage(): Promise<unknown> {
  opening ??= onDisk((cache) =>
    navigator.locks.request(prefixOf(me.peek()?.address), () => loadSecret(cache).then(() => repair(cache))),
  );
  return opening;
}
