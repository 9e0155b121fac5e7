// Finds the tabs that no longer run their actions.
import { randomId } from "../compose/content";

export const TAB = randomId().slice(0, 16);

/** A suspended tab keeps its lock, and pages that are not served securely have none. So tabs are also asked. */
const SILENCE_MS = 5000;
const channel = new BroadcastChannel("postino.actions");
const locked = new Set<string>();
/** Whether each tab that was asked has answered. */
const asked = new Map<string, boolean>();

channel.onmessage = ({ data }: MessageEvent<{ ask?: string; answer?: string }>) => {
  if (data.ask === TAB) channel.postMessage({ answer: TAB });
  if (data.answer && asked.has(data.answer)) asked.set(data.answer, true);
};

export const lockOf = (tab: string): string => `postino.tab ${tab}`;

/** Waits for a tab's lock, and keeps it until this tab closes. So a closed tab has one heir. */
export function holdLock(tab: string, onHeld?: () => void): void {
  if (locked.has(tab)) return;
  locked.add(tab);
  navigator.locks?.request(lockOf(tab), () => new Promise(() => onHeld?.())).catch(() => undefined);
}

/** Calls `onGone` when the tab has closed or is silent, and otherwise `onAlive` after a while. */
export function watch(tab: string, onGone: () => void, onAlive: () => void): void {
  holdLock(tab, onGone);
  if (asked.has(tab)) return;
  asked.set(tab, false);
  channel.postMessage({ ask: tab });
  setTimeout(() => {
    // A hidden tab may have been suspended itself.
    const isGone = !asked.get(tab) && !document.hidden;
    asked.delete(tab);
    (isGone ? onGone : onAlive)();
  }, SILENCE_MS);
}

/** Asks the tab that runs an action to pass it to this one. */
export const askFor = (id: string): void => channel.postMessage({ wanted: id, by: TAB });

export function onWanted(give: (id: string, tab: string) => void): void {
  channel.addEventListener("message", ({ data }) => data.wanted && give(data.wanted, data.by));
}
