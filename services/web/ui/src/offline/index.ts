// The part of offline mail that the first load contains.
import { sharedId } from "../jmap/accounts";
import { fallback } from "../shared/http";
import { owner } from "./device";

/** Starts offline mail, if this is the user's own device and account. */
export async function resumeOffline(): Promise<typeof import("./sync") | undefined> {
  return owner() && !sharedId ? import("./sync").catch(() => undefined) : undefined;
}

fallback.answer = async (path, body) => (await resumeOffline())?.answer(path, body).catch(() => undefined);
