// The action that moves, marks, snoozes or destroys emails.

import { type Attempt, defineAction } from "../actions";
import { type Jmap, JmapError, pointer, session, within } from "../jmap/client";
import type { GetResponse, SetResponse } from "../jmap/types";
import { refusalsOf } from "../jmap/writes";
import { resumeOffline } from "../offline";
import { OWNER } from "../offline/device";
import { verdictOf } from "../shared/http";
import { toast, toastError } from "../shared/overlays";
import { readItem, storedKeys, writeItem } from "../shared/stored";
import { type Change, chunks, FILED, type Filed, isDraft, withChanges } from "./emails";
import { findRole } from "./mailboxes";
import { t } from "./messages";
import { cancelSending } from "./scheduled";

type Entry = [emailId: string, change: Change];

/** A tab that shows another account may run it, so it names all that it needs. */
export interface Filing {
  accountId: string;
  /** When the user made it. */
  at: number;
  /** Ids and no filter: a repeat must not touch mail that has arrived since. */
  changes: Entry[];
  /** The sending of an email that moves here is canceled. */
  trashId: string | undefined;
  /** Destroys the emails that are left without a mailbox. */
  destroys?: true;
  snooze?: { mailboxId: string; until: string };
  /** For an undo. Those of these emails whose sending was canceled return to Drafts. */
  unsent?: { ids: string[]; draftsId: string };
}

export const PROPERTIES = ["mailboxIds", "keywords"] as const;
/** After this long, another client may have moved the emails. */
const LATE_MS = 3000;

function patch(change: Change): object {
  const entries = PROPERTIES.flatMap((property) =>
    Object.entries(change[property] ?? {}).map(([member, is]) => [pointer(property, member), is || null]),
  );
  return Object.fromEntries(entries);
}

const sources = ({ mailboxIds = {} }: Change): string[] => Object.keys(mailboxIds).filter((id) => !mailboxIds[id]);

/** Tells the user if moves were skipped because their mailboxes are gone, as after a restore. */
async function reportGone({ call }: Jmap, accountId: string, ids: string[]): Promise<void> {
  const { list } = await call<GetResponse<{ id: string }>>("Mailbox/get", { accountId, properties: ["id"] });
  if (ids.some((id) => !list.some((mailbox) => mailbox.id === id))) toast({ text: t.notMoved, durationMs: 15_000 });
}

/** Fits the changes to the emails as they are now. */
async function revise(jmap: Jmap, filing: Filing, entries: Entry[]): Promise<{ update: Entry[]; destroy: string[] }> {
  const { accountId, trashId = "", destroys, unsent } = filing;
  const changes = new Map(entries);
  const given = { accountId, ids: [...changes.keys()], properties: FILED };
  const [update, destroy]: [Entry[], string[]] = [[], []];
  const left = new Set<string>();
  for (const email of (await jmap.call<GetResponse<Filed>>("Email/get", given)).list) {
    const { id, mailboxIds } = email;
    const change = changes.get(id) ?? {};
    const from = sources(change);
    // A move of an email that has left its mailbox would put it into two.
    if (from.length && !from.some((source) => mailboxIds[source])) {
      update.push([id, { keywords: change.keywords }]);
      for (const source of from) left.add(source);
    } else if (destroys && !Object.keys(withChanges(email, [changes]).mailboxIds).length) destroy.push(id);
    else if (isDraft(email) && unsent?.ids.includes(id)) {
      update.push([id, { mailboxIds: { [trashId]: false, [unsent.draftsId]: true } }]);
    } else update.push([id, change]);
  }
  if (left.size) await reportGone(jmap, accountId, [...left]);
  return { update, destroy };
}

async function fileSome(filing: Filing, entries: Entry[], attempt: Attempt): Promise<SetResponse> {
  const jmap = within(attempt);
  const { accountId, at, trashId = "", destroys, snooze, unsent } = filing;
  const isLate = attempt.isRepeat || Date.now() - at > LATE_MS;
  const needsState = (isLate || destroys || unsent) && entries.some(([, change]) => sources(change).length);
  const { update, destroy } = needsState ? await revise(jmap, filing, entries) : { update: entries, destroy: [] };
  if (snooze) {
    // The first attempt may have moved an email without setting its time.
    const moved = attempt.requests.unanswered ? entries : update.filter(([, { mailboxIds }]) => mailboxIds);
    const create = Object.fromEntries(moved.map(([emailId]) => [emailId, { emailId, ...snooze }]));
    return jmap.call("Snooze/set", { create });
  }
  const trashed = update.flatMap(([id, { mailboxIds }]) => (mailboxIds?.[trashId] ? id : []));
  // Submissions name emails of the user's own account.
  if (accountId === session().ownId) await cancelSending([...trashed, ...destroy], jmap);
  const patches = Object.fromEntries(update.map(([id, change]) => [id, patch(change)]));
  return jmap.call("Email/set", { accountId, update: patches, ...(destroys && { destroy }) });
}

export const filings = defineAction<Filing & { sent?: number }>("filing", {
  lane: "changes",
  /** Sends all changes, and then throws the first refusal. */
  async run(filing, attempt) {
    const { maxObjectsInGet, maxObjectsInSet } = session();
    let refusal: JmapError | undefined;
    let sent = filing.sent ?? 0;
    for (const entries of chunks(filing.changes.slice(sent), Math.min(maxObjectsInGet, maxObjectsInSet))) {
      for (const failure of refusalsOf(await fileSome(filing, entries, attempt))) {
        const error = new JmapError(failure);
        if (verdictOf(error) !== "refusal") throw error;
        if (failure.type !== "notFound") refusal ??= error;
      }
      sent += entries.length;
      if (!refusal && sent < filing.changes.length) attempt.save({ ...filing, sent });
    }
    if (refusal) throw refusal;
    if (filing.accountId !== session().ownId) return;
    await (await resumeOffline())?.keepConfirmed(filing.changes).catch(() => undefined);
  },
});

/** A filing of the open account. */
export function filingOf(changes: Iterable<Entry>): Filing {
  return { accountId: session().accountId, at: Date.now(), changes: [...changes], trashId: findRole("trash")?.id };
}

/** Takes over the waiting changes that pages of 0.4.0 have stored, under their lock. */
export async function adoptOldChanges(): Promise<void> {
  const prefix = `${OWNER} ${session().accountId} `;
  if (!storedKeys(prefix).length) return;
  await navigator.locks.request(prefix, () => {
    for (const key of storedKeys(prefix).sort()) {
      filings.add({ ...filingOf(readItem<Entry[]>(key) ?? []), at: 0 }).result.catch(toastError);
      writeItem(key, undefined);
    }
  });
}
