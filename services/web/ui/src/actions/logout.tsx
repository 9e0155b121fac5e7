// The logout as an action. The page shows no mail and no login until the server has ended the session.
import type { JSX } from "preact";
import { SEND } from "../compose/outgoing";
import { eraseCache, FILE_CACHE } from "../offline/caches";
import { forgetDevice } from "../offline/device";
import { useLoad } from "../shared/hooks";
import { HttpError, isExpired, isOffline } from "../shared/http";
import { common } from "../shared/messages";
import { Await, Notice } from "../shared/Status";
import { completeLogout, type Me, me, unfinishedLogout } from "../shared/session";
import { storedKeys, writeItem } from "../shared/stored";
import { when } from "../shared/when";
import { type Action, defineAction, LOGOUT, waiting } from "./index";
import { requestWithin } from "./request";
import { prefixOf, readActions } from "./storage";

/** How long a logout waits for the actions before it. */
const WAIT_MS = 3000;

/** The console's queue does not list the stored ones. A composer asks about its own lane. */
const unfinished = (): Action[] =>
  [...waiting.value, ...readActions(prefixOf(me.value?.address))].filter(({ lane }) => !lane.startsWith("local-"));

/** Asks the user if actions still wait for the server. */
export async function mayDropActions(): Promise<boolean> {
  const timeout = new Promise((resolve) => setTimeout(resolve, WAIT_MS));
  await Promise.race([timeout, when(() => !unfinished().length || isOffline.value || isExpired.value)]);
  const kinds = unfinished().map(({ kind }) => kind);
  return !kinds.length || confirm(kinds.includes(SEND) ? common.logOutUnsent : common.loseWaiting);
}

const logouts = defineAction<null>(LOGOUT, {
  lane: "urgent",
  async run(_, attempt) {
    try {
      // Another tab may have logged in again since this page learned its session.
      const { sessionId: session } = await requestWithin<Me>(attempt, "GET", "/api/session");
      // With the parameter, a late request or answer cannot end the next login.
      await requestWithin(attempt, "DELETE", `/api/session${session ? `?${new URLSearchParams({ session })}` : ""}`);
    } catch (error) {
      if (!(error instanceof HttpError && error.status === 401)) throw error;
    }
  },
});

async function finish(): Promise<void> {
  for (const key of storedKeys(prefixOf(unfinishedLogout.value?.address))) writeItem(key, undefined);
  // The session must end even if the browser fails to erase.
  await Promise.allSettled([forgetDevice(), eraseCache(FILE_CACHE)]);
  await logouts.add(null).result;
  completeLogout();
}

export function LoggingOut(): JSX.Element {
  const finished = useLoad(finish);
  return (
    <main class="login">
      {isOffline.value ? (
        <div class="card">
          <Notice tone="warning">{common.logoutWaits}</Notice>
        </div>
      ) : (
        <Await value={finished}>{() => null}</Await>
      )}
    </main>
  );
}
