// Moves and keywords that wait for the server. Each change has its own key, so tabs do not overwrite each other.
import { randomId } from "../compose/content";
import { call, isTemporary, session } from "../jmap/client";
import type { GetResponse } from "../jmap/types";
import { type Changes, sendNow } from "../mail/changes";
import { chunks, type Filed } from "../mail/emails";
import { HttpError, isExpired, isOffline } from "../shared/http";
import { toastError } from "../shared/overlays";
import { OWNER } from "./device";
import { STATE } from "./methods";
import { stalls } from "./stall";

const prefix = (): string => `${OWNER} ${session().ownId} `;
const keys = (): string[] =>
  Object.keys(localStorage)
    .filter((key) => key.startsWith(prefix()))
    .sort();
const read = (key: string): Changes => new Map(JSON.parse(localStorage.getItem(key) ?? "[]"));

/** Oldest first. */
export const waitingChanges = (): Changes[] => keys().map(read);

function keep(changes: Changes): void {
  const last = Number.parseInt(keys().at(-1)?.slice(prefix().length) ?? "0", 10);
  localStorage.setItem(`${prefix()}${String(last + 1).padStart(9, "0")} ${randomId()}`, JSON.stringify([...changes]));
}

/** Leaves out the moves of emails that another client has moved meanwhile. They would end up in two mailboxes. */
async function sendLate(changes: Changes): Promise<void> {
  const sources = (id: string): string[] =>
    Object.entries(changes.get(id)?.mailboxIds ?? {}).flatMap(([mailboxId, is]) => (is ? [] : mailboxId));
  const moved = [...changes.keys()].filter((id) => sources(id).length);
  for (const ids of chunks(moved, session().maxObjectsInGet)) {
    const { list, state } = await call<GetResponse<Filed>>("Email/get", { ids, properties: ["mailboxIds"] });
    // The copy has answered, and it shows these moves as done.
    if (state === STATE) throw new HttpError(0, "");
    for (const { id, mailboxIds } of list) if (!sources(id).some((source) => mailboxIds[source])) changes.delete(id);
  }
  await sendNow(changes);
}

/** Throws if some still wait. One that the server refuses is reported and dropped. */
export async function sendWaiting(): Promise<void> {
  await navigator.locks.request(prefix(), async () => {
    for (const key of keys()) {
      await sendLate(read(key)).catch((error) => {
        if (isTemporary(error) || isExpired.value) throw error;
        toastError(error);
      });
      localStorage.removeItem(key);
    }
  });
}

export async function sendOrKeep(changes: Changes): Promise<void> {
  const sent = sendWaiting().then(() => sendNow(changes));
  try {
    if (!(await stalls(sent))) return await sent;
    // It may yet arrive. To repeat it does no harm.
    keep(changes);
    isOffline.value = true;
  } catch (error) {
    if (!(error instanceof HttpError && error.status === 0)) throw error;
    keep(changes);
  }
}
