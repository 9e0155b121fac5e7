// A connection that hangs, as on a train, fails only after a minute. On the user's own device, nobody waits for that.
import { isOffline } from "../shared/http";
import { STALL_MS } from "./caches";
import { owner } from "./device";

/** The wait if the last request failed or stalled too. */
const OFFLINE_MS = 500;
/** A late response shows that the connection is only slow. For this long, requests then get this much time. */
const SLOW_MS = 15_000;

let slowUntil = 0;

/** Whether the work is still unfinished after a short wait. It continues. Always false on other devices. */
export async function stalls(work: Promise<unknown>): Promise<boolean> {
  if (!owner()) return false;
  const wait = Date.now() < slowUntil ? SLOW_MS : isOffline.peek() ? OFFLINE_MS : STALL_MS;
  const isLate = await new Promise<boolean>((resolve) => {
    setTimeout(resolve, wait, true);
    const finish = (): void => resolve(false);
    work.then(finish, finish);
  });
  const noteSlow = (): void => {
    slowUntil = Date.now() + SLOW_MS;
  };
  if (isLate) work.then(noteSlow, () => undefined);
  return isLate;
}
