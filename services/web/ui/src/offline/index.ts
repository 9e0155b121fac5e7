// The part of offline mail that the first load contains.
import { isUnreachable } from "../actions/retry";
import { sharedId } from "../jmap/accounts";
import { fallback, type HttpError } from "../shared/http";
import { owner } from "./device";
import { stalls } from "./stall";

/** Starts offline mail, if this is the user's own device and account. */
export async function resumeOffline(): Promise<typeof import("./sync") | undefined> {
  return owner() && !sharedId ? import("./sync").catch(() => undefined) : undefined;
}

fallback.answer = async (sent, path, body) => {
  const isUnanswered = sent.then(
    () => false,
    (error: HttpError) => isUnreachable(error.status),
  );
  const offline = ((await stalls(sent)) || (await isUnanswered)) && (await resumeOffline());
  return offline ? offline.answer(sent, path, body) : sent;
};
