// The browser's copies of drafts that have changes which the server has not confirmed.
import { hasEnded, me } from "../shared/session";
import type { Snapshot } from "./content";

const prefix = (): string => `postino.draft ${me.peek()?.address} `;

function ownKeys(): string[] {
  try {
    return Object.keys(localStorage).filter((key) => key.startsWith(prefix()));
  } catch {
    return [];
  }
}

/** The Message-IDs of this account's copies. */
export function localCopies(): string[] {
  return ownKeys().map((key) => key.slice(prefix().length));
}

/** Those of them that are in the outbox. */
export function unsentCopies(): string[] {
  return localCopies().filter((messageId) => {
    try {
      const { queued, request }: Snapshot = JSON.parse(localStorage.getItem(prefix() + messageId) ?? "");
      return queued || request;
    } catch {
      return false;
    }
  });
}

/** `owner` is the account's id. A copy of an earlier account with the same address is removed. */
export function readCopy(messageId: string, owner: string): Snapshot | null {
  try {
    const copy = JSON.parse(localStorage.getItem(prefix() + messageId) ?? "null");
    if ((copy?.owner ?? owner) === owner) return copy;
    forget(messageId);
    return null;
  } catch {
    return null;
  }
}

/** Returns false if the browser refuses it. An older copy is then removed: it must not replace newer work. */
export function keepCopy(snapshot: Snapshot, owner: string): boolean {
  if (hasEnded.peek()) return false;
  try {
    localStorage.setItem(prefix() + snapshot.messageId, JSON.stringify({ ...snapshot, owner }));
    return true;
  } catch {
    forget(snapshot.messageId);
    return false;
  }
}

export function forget(messageId: string): void {
  if (localCopies().includes(messageId)) localStorage.removeItem(prefix() + messageId);
}

export function forgetAll(): void {
  for (const key of ownKeys()) localStorage.removeItem(key);
}

/**
 * Claims a draft for this tab, until the returned function is called or the tab closes.
 * Returns null if another tab has it.
 */
export function claim(messageId: string): Promise<(() => void) | null> {
  // Pages that are not served securely have no locks.
  if (!navigator.locks) return Promise.resolve(() => undefined);
  return new Promise((resolve, reject) => {
    const hold = (lock: Lock | null) =>
      lock ? new Promise<void>((release) => resolve(() => release())) : resolve(null);
    navigator.locks.request(prefix() + messageId, { ifAvailable: true }, hold).catch(reject);
  });
}
