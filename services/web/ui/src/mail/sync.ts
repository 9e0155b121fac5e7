// Keeps the folders, the list and the open conversation up to date.

import { effect, untracked } from "@preact/signals";
import { isRevoked } from "../jmap/accounts";
import { call } from "../jmap/client";
import { onChange, startPush } from "../jmap/push";
import type { GetResponse } from "../jmap/types";
import { isExpired, isOffline } from "../shared/http";
import { Feed } from "./feed";
import { listing } from "./listing";
import { updateMailboxes } from "./mailboxes";
import { refreshScheduled } from "./scheduled";
import { openThread } from "./thread";

class Folders extends Feed<null> {
  protected async load(): Promise<{ data: null; state: string }> {
    return { data: null, state: await updateMailboxes() };
  }
}

const RETRY_MS = 4000;
const folders = new Folders();
const feeds = (): Feed<unknown>[] => [folders, listing.peek(), openThread.peek()].filter((feed) => feed !== undefined);

/** Whether the screen may be out of date. */
export const hasFailed = (): boolean =>
  isOffline.value || [folders, listing.value, openThread.value].some((feed) => feed?.error.value);

export async function refreshAll(): Promise<void> {
  await Promise.all(feeds().map((feed) => feed.refresh()));
}

/** Emails, threads and mailboxes have one state on our server. */
async function syncTo(pushed: string | undefined): Promise<void> {
  try {
    const state = pushed ?? (await call<GetResponse<never>>("Email/get", { ids: [], properties: ["id"] })).state;
    await Promise.all(feeds().map((feed) => feed.syncTo(state)));
  } catch {
    await refreshAll();
  }
}

/** Loads each list and conversation when it opens. Call it once, when the mailboxes are loaded. */
export async function startFeeds(): Promise<void> {
  for (const feed of [listing, openThread]) feed.subscribe((opened) => void opened?.refresh());
  // A folder's list arrives quickly, and waiting for it saves a render. A search may take seconds.
  const first = listing.peek();
  if (first?.mailboxId) await first.refresh();
}

/** Follows the server's changes. Call it once, after `startFeeds`. */
export function startSync(): void {
  onChange("Email", (state) => void syncTo(state));
  onChange("EmailSubmission", refreshScheduled);
  effect(() => {
    if (!isExpired.value) untracked(startPush);
  });
  setInterval(() => {
    if (hasFailed() && !isExpired.value && !isRevoked.value && !document.hidden) void syncTo(undefined);
  }, RETRY_MS);
}
