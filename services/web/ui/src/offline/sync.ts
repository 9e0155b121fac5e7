// Offline mail on the user's own device: keeps the copy up to date, and answers from it. It starts when it is loaded.
import { effect, signal, untracked } from "@preact/signals";
import { onChange } from "../jmap/push";
import { withChanges, withPending } from "../mail/emails";
import { painted } from "../mail/paint";
import { refreshAll } from "../mail/sync";
import { errorText, HttpError, isExpired, isOffline } from "../shared/http";
import { me } from "../shared/session";
import { readConfirmed, readIndex, updateCopy } from "./copy";
import { OWNER, owner } from "./device";
import { type Invocation, respond } from "./methods";
import { storePages } from "./pages";

export { keepConfirmed } from "./copy";

/** Changes within this time share one update. */
const DELAY_MS = 2000;
const RETRY_MS = 30_000;

/** The outcome of this tab's last update. */
export const outcome = signal<"stored" | { error: string } | undefined>(undefined);
let hasPages = false;
/** Whether the screen may show what the copy has answered. */
let isStale = false;
let timer: ReturnType<typeof setTimeout> | undefined;
let retry: typeof timer;

/** Registers the worker again after the setting was off. */
export function restart(): Promise<void> {
  hasPages = false;
  outcome.value = undefined;
  return update();
}

async function update(): Promise<void> {
  clearTimeout(timer);
  clearTimeout(retry);
  timer = undefined;
  if (owner() !== me.value?.address || isExpired.value) return;
  try {
    if (isStale) {
      isStale = false;
      await refreshAll();
    }
    await navigator.locks.request(OWNER, async () => {
      await updateCopy();
      if (!hasPages) await storePages();
      hasPages = true;
    });
    outcome.value = "stored";
  } catch (error) {
    outcome.value = { error: errorText(error) };
    retry = setTimeout(update, RETRY_MS);
  }
}

function updateSoon(): void {
  timer ??= setTimeout(update, DELAY_MS);
}

void painted.then(() => {
  for (const type of ["Email", "Identity", "Preferences"]) onChange(type, updateSoon);
  effect(() => {
    if (!isOffline.value && !isExpired.value) void untracked(update);
  });
});

async function fromCopy(path: string, body: unknown): Promise<string | undefined> {
  const confirmed = await readConfirmed();
  const index = await readIndex();
  if (!index || isExpired.value || index.me.address !== (me.value?.address ?? owner())) return undefined;
  if (path === "/jmap/start") return JSON.stringify({ session: index.session, exchanges: [] });
  // Only for the start: later checks must learn who is logged in now.
  if (path === "/api/session" && !body && me.value === undefined) return JSON.stringify(index.me);
  if (path !== "/jmap/api") return undefined;
  const emails = index.emails.map((email) => withPending(withChanges(email, confirmed)));
  const { methodCalls } = body as { methodCalls: Invocation[] };
  return JSON.stringify({ methodResponses: await respond({ ...index, emails }, methodCalls) });
}

function isRead(body: unknown): boolean {
  const calls = (body as { methodCalls?: Invocation[] } | undefined)?.methodCalls;
  return Boolean(calls?.every(([method]) => /\/(?:get|query)$/.test(method)));
}

/** The response to a request that has failed or stalls. */
export async function answer(sent: Promise<string>, path: string, body: unknown): Promise<string> {
  const stored = fromCopy(path, body).catch(() => undefined);
  const text = await Promise.race([sent.catch(() => stored), stored]);
  if (text === undefined) {
    if (isOffline.value && isRead(body)) throw new HttpError(0, "");
    return sent;
  }
  if (text === (await stored)) {
    isStale = true;
    isOffline.value = true;
  }
  return text;
}
