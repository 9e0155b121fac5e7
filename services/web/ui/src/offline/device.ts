// Whose own device this is, and when its mail is erased. The console shares the session, so it does that too.
import { effect } from "@preact/signals";
import { isExpired } from "../shared/http";
import { me } from "../shared/session";
import { storedKeys } from "../shared/stored";
import { eraseCache, MAIL_CACHE } from "./caches";

/** In localStorage: the owner's address. The keys of 0.4.0's waiting changes begin with it too. */
export const OWNER = "postino.offline";

export function owner(): string | null {
  try {
    return localStorage.getItem(OWNER);
  } catch {
    return null;
  }
}

export const workerUrl = (): string => `/service-worker.js${owner() ? "?offline" : ""}`;

export async function forgetDevice(): Promise<void> {
  for (const key of storedKeys(OWNER)) localStorage.removeItem(key);
  await eraseCache(MAIL_CACHE);
}

/** Erases the mail when the session ends, or another user logs in. */
export function guardDevice(): void {
  effect(() => {
    if (isExpired.value) eraseCache(MAIL_CACHE).catch(() => undefined);
    if (me.value && owner() && me.value.address !== owner()) void forgetDevice();
  });
}
