// The page's queue of actions. See services/decisions/web-actions.md.
import { computed, effect, type ReadonlySignal, signal, untracked } from "@preact/signals";
import { sharedId } from "../jmap/accounts";
import { owner } from "../offline/device";
import { pause } from "../shared/assets";
import { isExpired, isOffline, verdictOf } from "../shared/http";
import { toastError } from "../shared/overlays";
import { hasEnded, me } from "../shared/session";
import { when } from "../shared/when";
import { eraseAction, writeAction } from "./journal";
import { type Action, type Attempt, type Handler, type Lane, Queue } from "./Queue";
import { ACTION, prefixOf, readActions } from "./storage";
import { askFor, holdLock, onWanted, TAB, watch } from "./tabs";

export type { Action, Attempt, Lane };

/** The only kind that runs after the session has ended. */
export const LOGOUT = "logout";

/** The actions of this tab and the stored ones of other tabs, oldest first. */
export const waiting = signal<Action[]>([]);
/** Of the keys in localStorage. Undefined until the account is known, and in the console. */
let prefix: string | undefined;

const queue: Queue = new Queue({
  tab: TAB,
  read: () => (prefix ? readActions(prefix) : []),
  write: (action) => prefix !== undefined && writeAction(prefix + action.id, action),
  erase: (id) => eraseAction(prefix + id),
  now: () => Date.now(),
  sleep: pause,
  // With another user's cookie, the server refuses what it will accept after the next login.
  judge: (error) => (isExpired.peek() ? "outage" : verdictOf(error)),
  isPaused: ({ kind }) => kind !== LOGOUT && (isExpired.peek() || hasEnded.peek()),
  report: (error) => toastError(error),
  onChange(actions) {
    for (const { tab, kind } of actions) {
      if (tab !== TAB && queue.handlers.has(kind)) watch(tab, () => queue.adopt(tab), update);
    }
    waiting.value = actions;
  },
});

const update = (): void => queue.update();

/** Continues with the stored actions of the user, whose account has this id. */
export function resumeActions(ownId: string): void {
  holdLock(TAB);
  prefix = `${prefixOf(me.peek()?.address)}${ownId} `;
  update();
}

/** Whether this is the user's own device and account, so that mail may be stored. */
export const isDurable = (): boolean => !sharedId && owner() === me.peek()?.address;

/** localStorage is not atomic between tabs, so a running action could revive itself. This tab takes it over first. */
async function cancelAnywhere(id: string): Promise<unknown> {
  const runner = (): string => waiting.value.find((action) => action.id === id)?.tab ?? TAB;
  for (let tab = runner(); tab !== TAB; tab = runner()) {
    askFor(id);
    await when(() => runner() !== tab);
  }
  return queue.cancel(id)?.data;
}

onWanted((id, tab) => queue.give(id, tab));

export interface Kind<D, R> {
  add(data: D): { id: string; result: Promise<R> };
  list: ReadonlySignal<Action<D>[]>;
  /** Works from any tab. Gives the last saved data, unless the action has finished. */
  cancel(id: string): Promise<D | undefined>;
}

/**
 * A kind of action whose data is JSON. It is stored on the user's own device, or with `isAlwaysStored` on any.
 * A stored action holds up its lane until its kind is defined.
 */
export function defineAction<D, R = void>(
  kind: string,
  handler: Handler<D, R> & { isAlwaysStored?: true },
): Kind<D, R> {
  queue.handlers.set(kind, handler);
  queueMicrotask(update);
  return {
    add: (data) => queue.add(kind, handler, data, { isStored: handler.isAlwaysStored ?? isDurable() }),
    list: computed(() => waiting.value.filter((action) => action.kind === kind) as Action<D>[]),
    cancel: (id) => cancelAnywhere(id) as Promise<D | undefined>,
  };
}

/** An action that is never stored, for a caller that awaits it. `work` must be harmless twice. */
export async function perform<R>(lane: Lane, work: (attempt: Attempt) => Promise<R>, signal?: AbortSignal): Promise<R> {
  signal?.throwIfAborted();
  const { id, result } = queue.add("", { lane, run: (_, attempt) => work(attempt) }, null, { isStored: false });
  const cancel = (): unknown => queue.cancel(id);
  signal?.addEventListener("abort", cancel);
  return result.finally(() => signal?.removeEventListener("abort", cancel));
}

/** Whether closing or reloading the page would lose an action. A composer guards its own lane. */
const hasUnstored = (): boolean => [...queue.unstored.values()].some(({ lane }) => !lane.startsWith("local-"));

effect(() => {
  if (hasEnded.value) untracked(() => queue.detach());
  else if (!isOffline.value && !isExpired.value) untracked(() => queue.wake());
});
addEventListener("online", () => queue.wake());
addEventListener("storage", ({ key }) => (key ?? ACTION).startsWith(ACTION) && update());
addEventListener("beforeunload", (event) => {
  if (!hasEnded.value && hasUnstored()) event.preventDefault();
});
