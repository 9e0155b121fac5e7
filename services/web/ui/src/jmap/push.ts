import { refreshMe } from "../shared/session";
import { sharedAccounts } from "./accounts";
import { accountOf, refreshAccounts, session } from "./client";
import { type News, SharedStream } from "./sharedStream";
import { openStream } from "./stream";

/** Gets the new state, or undefined after a connection has opened: changes may have been missed. */
type Listener = (state: string | undefined, changedAccounts?: string[]) => void;

interface Entry {
  type: string;
  listener: Listener;
  isForAllAccounts?: true;
}

const listeners = new Set<Entry>();

function listen(entry: Entry): () => void {
  listeners.add(entry);
  return () => listeners.delete(entry);
}

/** Calls the listener when objects of this type change. Returns the function that stops it. */
export const onChange = (type: string, listener: Listener): (() => void) => listen({ type, listener });

/** As `onChange`, for the user's own account and all shared ones. */
export const onChangeAnywhere = (type: string, listener: Listener): (() => void) =>
  listen({ type, listener, isForAllAccounts: true });

function onNews(news: News): void {
  if (news.kind === "opened") {
    for (const { listener } of listeners) listener(undefined);
  } else if (news.kind === "failed") {
    // EventSource hides the status. This sets isOffline or isExpired.
    refreshMe().catch(() => undefined);
  } else {
    const { changed } = news;
    const known = [session().ownId, ...sharedAccounts.value.map(({ id }) => id)];
    if (Object.keys(changed).some((id) => !known.includes(id))) void refreshAccounts();
    for (const { type, listener, isForAllAccounts } of listeners) {
      const states = isForAllAccounts ? Object.values(changed).find((own) => type in own) : changed[accountOf(type)];
      const state = states?.[type];
      if (state !== undefined) listener(state, Object.keys(changed));
    }
  }
}

let stream: SharedStream | undefined;

/** Follows the server's changes. Call it again after a new login. */
export function startPush(): void {
  // The tabs of different users never share a stream.
  stream ??= new SharedStream(new BroadcastChannel(`postino.push.${session().ownId}`), openStream, onNews);
  stream.join();
}

addEventListener("online", () => stream?.join());
addEventListener("pagehide", () => stream?.leave());
addEventListener("pageshow", ({ persisted }) => persisted && stream?.join());
document.addEventListener("freeze", () => stream?.leave());
document.addEventListener("resume", () => stream?.join());
document.addEventListener("visibilitychange", () => document.hidden || stream?.check());
