// Whose own device this is, and when its mail is erased. The console shares the session, so it does that too.
import { effect } from "@preact/signals";
import { isExpired } from "../shared/http";
import { common } from "../shared/messages";
import { beforeLogout, logoutChecks, me } from "../shared/session";
import { MAIL_CACHE } from "./caches";

/** In localStorage: the owner's address. The keys of waiting changes begin with it too. */
export const OWNER = "postino.offline";

export function owner(): string | null {
  try {
    return localStorage.getItem(OWNER);
  } catch {
    return null;
  }
}

export const workerUrl = (): string => `/service-worker.js${owner() ? "?offline" : ""}`;

/** Asks the user if changes still wait for the server. */
export function mayForgetDevice(): boolean {
  const hasWaiting = owner() && Object.keys(localStorage).some((key) => key.startsWith(`${OWNER} `));
  return !hasWaiting || confirm(common.loseWaiting);
}

export async function forgetDevice(): Promise<void> {
  if (!owner()) return;
  for (const key of Object.keys(localStorage)) if (key.startsWith(OWNER)) localStorage.removeItem(key);
  await caches.delete(MAIL_CACHE);
}

/** Call it after adding the steps that can cancel a logout. */
export function guardDevice(): void {
  logoutChecks.add(mayForgetDevice);
  beforeLogout.add(forgetDevice);
  effect(() => {
    // Pages that are not served securely have no caches.
    if (isExpired.value) globalThis.caches?.delete(MAIL_CACHE).catch(() => undefined);
    if (me.value && me.value.address !== owner()) void forgetDevice();
  });
}
