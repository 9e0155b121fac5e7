// The logout as an action. The page shows no mail and no login until the server has ended the session.

import type { JSX } from "preact";
import { type Outgoing, SEND, UNSEND } from "../compose/outgoing";
import { openStorage } from "../compose/recovery";
import { eraseCache, fileCache } from "../offline/caches";
import { forgetDevice } from "../offline/device";
import { unreadableKeys } from "../offline/sealed";
import { pause } from "../shared/assets";
import { useLoad } from "../shared/hooks";
import { isExpired, isOffline } from "../shared/http";
import { common } from "../shared/messages";
import { Await, Notice } from "../shared/Status";
import { completeLogout, end, hasEnded, me, onNews, unfinishedLogout } from "../shared/session";
import { storedKeys, writeItem } from "../shared/stored";
import { when } from "../shared/when";
import { type Action, defineAction, LOGOUT, waiting } from "./index";
import { markOf } from "./journal";
import { requestWithin } from "./request";
import { prefixOf, readActions } from "./storage";

/** How long a logout waits for the actions before it. */
const WAIT_MS = 3000;

/** The console's queue does not list the stored ones. A composer asks about its own lane. */
const unfinished = (): Action[] =>
  [...waiting.value, ...readActions(prefixOf(me.value?.address))].filter(({ lane }) => !lane.startsWith("local-"));

const mayLeave = ({ kind, data }: Action): boolean =>
  (kind === SEND || kind === UNSEND) && Boolean((data as Outgoing).request);

/** Asks the user if actions still wait for the server. */
export async function mayDropActions(): Promise<boolean> {
  await openStorage();
  await Promise.race([pause(WAIT_MS), when(() => !unfinished().length || isOffline.value || isExpired.value)]);
  if (unfinished().some(mayLeave)) return confirm(common.logOutUnsure);
  const kinds = unfinished().map(({ kind }) => kind);
  const isEmpty = !kinds.length && !unreadableKeys(prefixOf(me.value?.address)).length;
  return isEmpty || confirm(kinds.includes(SEND) ? common.logOutUnsent : common.loseWaiting);
}

const logouts = defineAction<null>(LOGOUT, {
  lane: "urgent",
  run: (_, attempt) => requestWithin(attempt, "DELETE", "/api/session"),
});

async function erase(address: string | undefined): Promise<void> {
  const prefix = prefixOf(address);
  for (const key of [prefix, markOf(prefix)].flatMap(storedKeys)) writeItem(key, undefined);
  // The session must end even if the browser fails to erase.
  await Promise.allSettled([forgetDevice(), eraseCache(fileCache(address))]);
}

// A page of 0.4.0 does not erase the actions and their files.
onNews("loggedOut", () => {
  hasEnded.value = true;
  void erase(me.value?.address).then(end);
});

async function finish(): Promise<void> {
  await erase(unfinishedLogout.value?.address);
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
