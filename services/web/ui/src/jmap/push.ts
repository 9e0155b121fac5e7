import { refreshMe } from "../shared/session";
import { sharedAccounts } from "./accounts";
import { accountOf, refreshAccounts, session } from "./client";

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
    for (const { type, listener, isForAllAccounts } of listeners) {
      const states = isForAllAccounts ? Object.values(changed).find((own) => type in own) : changed[accountOf(type)];
      const state = states?.[type];
      if (state !== undefined) listener(state, Object.keys(changed));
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
