import { refreshMe } from "../shared/session";
import { sharedAccounts } from "./accounts";
import { accountOf, refreshAccounts, session } from "./client";

/** Gets the new state, or undefined after a connection has opened: changes may have been missed. */
type Listener = (state: string | undefined) => void;

const listeners = new Set<{ type: string; listener: Listener }>();

/** Calls the listener when objects of this type change. Returns the function that stops it. */
export function onChange(type: string, listener: Listener): () => void {
  const entry = { type, listener };
  listeners.add(entry);
  return () => listeners.delete(entry);
}

const PING_SECONDS = 30;
let source: EventSource | undefined;
let timer: ReturnType<typeof setTimeout> | undefined;
let failures = 0;

function reconnectIn(ms: number): void {
  clearTimeout(timer);
  timer = setTimeout(startPush, ms);
}

/** Opens the event stream, and keeps it open. */
export function startPush(): void {
  source?.close();
  const opened = new EventSource(`/jmap/events?types=*&closeafter=no&ping=${PING_SECONDS}`);
  source = opened;
  const alive = (): void => reconnectIn(PING_SECONDS * 2500);
  alive();
  opened.addEventListener("ping", alive);
  opened.addEventListener("open", () => {
    failures = 0;
    for (const { listener } of listeners) listener(undefined);
  });
  opened.addEventListener("state", (event) => {
    alive();
    const { changed } = JSON.parse(event.data) as { changed: Record<string, Record<string, string>> };
    const known = [session().ownId, ...sharedAccounts.value.map(({ id }) => id)];
    if (Object.keys(changed).some((id) => !known.includes(id))) void refreshAccounts();
    for (const { type, listener } of listeners) {
      const state = changed[accountOf(type)]?.[type];
      if (state !== undefined) listener(state);
    }
  });
  opened.addEventListener("error", () => {
    opened.close();
    // EventSource hides the status. This sets isOffline or isExpired.
    refreshMe().catch(() => undefined);
    reconnectIn(Math.min(500 * 2 ** failures++, 15_000) * (1 + Math.random() / 2));
  });
}

addEventListener("online", () => source && startPush());
