// Writes changes of emails: shown at once, sent in order, and undoable.
import { batch, call, ifUnknown, JmapError, pointer, ref, session, set } from "../jmap/client";
import type { GetResponse, Mailbox, QueryResponse, SetResponse } from "../jmap/types";
import { resumeOffline } from "../offline";
import { isOffline } from "../shared/http";
import { common } from "../shared/messages";
import { toast, toastError } from "../shared/overlays";
import { type Change, chunks, FILED, type Filed, pending, shownIn } from "./emails";
import { findRole, withRole } from "./mailboxes";
import { t } from "./messages";
import { NEWEST_FIRST } from "./order";
import { cancelSending, scheduled } from "./scheduled";
import type { Filter } from "./search";
import { refreshAll } from "./sync";

export type Changes = Map<string, Change>;
const PROPERTIES = ["mailboxIds", "keywords"] as const;
const UNDO_MS = 10_000;

let queue: Promise<unknown> = Promise.resolve();
let last: { undo: () => void; dismiss: () => void } | undefined;

function patch(change: Change): object {
  const entries = PROPERTIES.flatMap((property) =>
    Object.entries(change[property] ?? {}).map(([member, is]) => [pointer(property, member), is || null]),
  );
  return Object.fromEntries(entries);
}

/** Sends all changes, and then throws the first refusal. */
export async function sendNow(changes: Changes): Promise<void> {
  let refusal: JmapError | undefined;
  for (const chunk of chunks([...changes], session().maxObjectsInSet)) {
    const update = Object.fromEntries(chunk.map(([id, change]) => [id, patch(change)]));
    const { notUpdated } = await call<SetResponse>("Email/set", { update });
    const failure = Object.values(notUpdated ?? {}).find(({ type }) => type !== "notFound");
    if (failure) refusal ??= new JmapError(failure);
  }
  if (refusal) throw refusal;
}

/** On the user's own device, the changes wait there while the server cannot be reached. */
async function send(changes: Changes): Promise<void> {
  const offline = await resumeOffline();
  return offline ? offline.sendOrKeep(changes) : sendNow(changes);
}

/** Cancels the sending of the emails that go to Trash. The undo then moves them to Drafts. */
async function cancelTrashed(forward: Changes, backward: Changes): Promise<void> {
  const trash = findRole("trash")?.id ?? "";
  const trashed = [...forward].flatMap(([id, { mailboxIds }]) => (mailboxIds?.[trash] ? id : []));
  const sent = findRole("sent")?.id ?? "";
  const mayBeScheduled = (id: string): boolean =>
    scheduled.value.has(id) || forward.get(id)?.mailboxIds?.[sent] === false;
  const canceled = await cancelSending(trashed).catch(async (error) => {
    if (isOffline.value && !trashed.some(mayBeScheduled) && (await resumeOffline())) return [];
    throw error;
  });
  for (const id of canceled) {
    backward.set(id, { mailboxIds: { [trash]: false, [(await withRole("drafts")).id]: true } });
  }
}

/** Rejects if `prepare` or any change has failed. The screen then shows what the server has. */
async function write(changes: Changes, prepare?: () => Promise<void>, transmit = send): Promise<void> {
  pending.value = [...pending.value, changes];
  const sent = queue.then(prepare).then(() => transmit(changes));
  queue = sent.catch(() => undefined);
  try {
    await sent;
  } finally {
    await refreshAll();
    pending.value = pending.value.filter((other) => other !== changes);
  }
}

/** The parts of the changes that have an effect, and their inverses. */
function plan(emails: Filed[], changeOf: (email: Filed) => Change): [Changes, Changes] {
  const [forward, backward]: [Changes, Changes] = [new Map(), new Map()];
  for (const email of emails) {
    const wanted = changeOf(email);
    for (const property of PROPERTIES) {
      const differing = Object.entries(wanted[property] ?? {}).filter(
        ([member, is]) => is !== Object.hasOwn(email[property], member),
      );
      if (differing.length === 0) continue;
      const inverse = differing.map(([member, is]) => [member, !is]);
      forward.set(email.id, { ...forward.get(email.id), [property]: Object.fromEntries(differing) });
      backward.set(email.id, { ...backward.get(email.id), [property]: Object.fromEntries(inverse) });
    }
  }
  return [forward, backward];
}

/** With `done`, a toast shows that text and offers to undo the change. `transmit` replaces Email/set. */
export async function change(
  emails: Filed[],
  changeOf: (email: Filed) => Change,
  done?: string,
  transmit = send,
): Promise<void> {
  const [forward, backward] = plan(emails, changeOf);
  if (forward.size === 0) return;
  const prepare = (): Promise<void> => cancelTrashed(forward, backward);
  if (!done) return write(forward, prepare, transmit);
  const undo = (): void => {
    last = undefined;
    write(backward).then(() => toast({ text: t.undone, durationMs: 3000 }), toastError);
  };
  last?.dismiss();
  // A change of many emails takes a while.
  const isLong = forward.size > session().maxObjectsInSet;
  const offer = (): (() => void) =>
    toast({ text: done, action: { label: common.undo, run: undo }, durationMs: UNDO_MS });
  const own = { undo, dismiss: isLong ? working() : offer() };
  last = own;
  try {
    await write(forward, prepare, transmit);
  } catch (error) {
    own.dismiss();
    throw error;
  }
  if (isLong) own.dismiss();
  if (isLong && last === own) own.dismiss = offer();
}

/** Shows that work is going on, until the returned function is called. */
export const working = (): (() => void) => toast({ text: t.working, durationMs: 3_600_000 });

export function undoLast(): void {
  last?.dismiss();
  last?.undo();
}

/** There is no undo. The server may keep the emails for recovery. */
export async function destroy(emails: Filed[], mailboxId: string): Promise<void> {
  // An email that is also in another mailbox stays there.
  const isKept = (email: Filed): boolean => Object.keys(email.mailboxIds).length > 1;
  await change(emails.filter(isKept), () => ({ mailboxIds: { [mailboxId]: false } }));
  const ids = emails.filter((email) => !isKept(email)).map(({ id }) => id);
  last?.dismiss();
  last = undefined;
  try {
    await cancelSending(ids);
    for (const chunk of chunks(ids, session().maxObjectsInSet)) await set("Email", { destroy: chunk });
  } finally {
    await refreshAll();
  }
}

/** The emails that match, newest first, after the changes that are on their way. They also have the `extra` properties. */
export async function* pages(filter: Filter, extra: string[], limit: number): AsyncGenerator<Filed[]> {
  await queue;
  // An anchor, unlike a position, is not shifted by new mail.
  for (let from: object = {}; ; ) {
    const [{ ids }, { list }] = await batch<[QueryResponse, GetResponse<Filed>]>(
      ["Email/query", { filter, sort: NEWEST_FIRST, limit, ...from }],
      ["Email/get", { "#ids": ref(0, "Email/query", "/ids"), properties: [...FILED, ...extra] }],
    );
    yield list;
    if (ids.length < limit) return;
    from = { anchor: ids.at(-1), anchorOffset: 1 };
  }
}

/** Every email that matches. */
export async function findAll(filter: Filter): Promise<Filed[]> {
  const found: Filed[] = [];
  for await (const page of pages(filter, [], session().maxObjectsInGet)) found.push(...page);
  return found;
}

/** The server's present state of these emails. */
export async function findAgain(emails: Filed[]): Promise<Filed[]> {
  await queue;
  return getAll(
    emails.map(({ id }) => id),
    FILED,
  );
}

export async function getAll<T>(all: string[], properties: readonly string[]): Promise<T[]> {
  const found: T[] = [];
  for (const ids of chunks(all, session().maxObjectsInGet)) {
    found.push(...(await call<GetResponse<T>>("Email/get", { ids, properties })).list);
  }
  return found;
}

/** The property of Thread that lists the emails which an action needs. */
export type Members = "emailIds" | "unseenEmailIds";

/** The conversation as the mailbox shows it. If `emails` are a sample, this loads the members from the server. */
export async function unsampled(
  emails: Filed[],
  mailbox: Mailbox | undefined,
  members: Members = "emailIds",
): Promise<Filed[]> {
  const sample = emails[0]?.sample;
  if (!sample) return emails;
  const read = async (property: Members): Promise<string[]> => {
    const given = { ids: [sample.threadId], properties: [property] };
    return (await call<GetResponse<Record<Members, string[]>>>("Thread/get", given)).list[0]?.[property] ?? [];
  };
  await queue;
  const ids = await read(members).catch(ifUnknown("property", () => read("emailIds")));
  const found = await getAll<Filed & { receivedAt: string }>(ids, [...FILED, "receivedAt"]);
  // The user has not seen mail that arrived after the sample.
  const seen = found.filter(({ receivedAt }) => Date.parse(receivedAt) <= sample.until);
  return shownIn(mailbox, seen);
}
