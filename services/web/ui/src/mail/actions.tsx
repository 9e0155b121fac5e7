// What the user can do with conversations.

import type { Mailbox, Right } from "../jmap/types";
import { DeleteWarning } from "../recovery/DeleteWarning";
import { ask, toast, toastError } from "../shared/overlays";
import { navigate } from "../shared/router";
import { t as sharing } from "../sharing/messages";
import { may, mayAddTo, mayChange } from "../sharing/rights";
import { change, destroy, findAll, type Members, unsampled, working } from "./changes";
import { countOmitted, type Filed, isStarred, isUnread, mailboxesOf, withPending } from "./emails";
import { groupingChoice } from "./grouping";
import { type Listing, listing, type Row } from "./listing";
import { findRole, mailboxOf, nameOf, type Role, withRole } from "./mailboxes";
import { t } from "./messages";
import type { Filter } from "./search";
import { type OpenThread, openThread } from "./thread";
import { closeConversation, currentMailbox, isDiscarded, listHref, openThreadId } from "./view";

/** What an action applies to. */
export interface Target {
  /** The emails of each conversation or a sample of them, or the filter of a whole list. */
  threads: Filed[][] | { all: Filter };
  /** The mailbox in which the user chose them. Undefined in a search. */
  source: Mailbox | undefined;
  /** Whether the open conversation is among them. */
  isOpen: boolean;
  /** The list whose selection they are. */
  selectedIn?: Listing;
}

export function rowsTarget(rows: Row[]): Target {
  const isOpen = rows.some(({ threadId }) => threadId === openThreadId.value);
  return { threads: rows.map(({ emails }) => emails), source: currentMailbox.value, isOpen };
}

export function selectionTarget(): Target | undefined {
  const list = listing.value;
  const selection = list?.selection.value;
  if (!list || !selection) return undefined;
  if (selection === "all") {
    return { threads: { all: list.filter }, source: currentMailbox.value, isOpen: true, selectedIn: list };
  }
  const rows = [...selection.values()].map((row) => list.rowAt(list.indexOf(row.threadId) ?? -1) ?? row);
  return rows.length > 0 ? { ...rowsTarget(rows), selectedIn: list } : undefined;
}

export function openTarget(): Target | undefined {
  const emails = openThread.value?.emails.value;
  return emails?.length ? { threads: [emails], source: currentMailbox.value, isOpen: true } : undefined;
}

/** The emails that are known without a request. */
export const loadedEmails = ({ threads }: Target): Filed[] => (Array.isArray(threads) ? threads.flat() : []);

/** Whether the user has this right where the conversations were chosen. */
export function allows(target: Target, right: Right): boolean {
  return target.source ? may(target.source, right) : loadedEmails(target).every((email) => mayChange(email, right));
}

export const canMove = (target: Target, to: Mailbox | Role): boolean =>
  allows(target, "mayRemoveItems") && mayAddTo(to);

/** A shortcut also reaches the actions whose buttons are hidden. */
function permit(isAllowed: boolean): boolean {
  if (!isAllowed) toast({ text: sharing.refused });
  return isAllowed;
}

const isSample = ([first]: Filed[]): boolean => first?.sample !== undefined;

/** The emails of each conversation, also those outside its sample, with the pending changes. */
export async function wholeThreads(
  threads: Filed[][],
  source: Mailbox | undefined,
  members?: Members,
): Promise<Filed[][]> {
  const dismiss = threads.some(isSample) ? working() : undefined;
  try {
    const found: Filed[][] = [];
    for (const emails of threads) found.push(await unsampled(emails, source, members));
    return found.map((emails) => emails.map(withPending));
  } finally {
    dismiss?.();
  }
}

/** With "sample", the loaded emails of each conversation are enough. */
async function resolve({ threads, source, selectedIn }: Target, members?: Members | "sample"): Promise<Filed[][]> {
  selectedIn?.clearSelection();
  if (Array.isArray(threads)) {
    const isLoaded = members === "sample" || !threads.some(isSample);
    return isLoaded ? threads.map((emails) => emails.map(withPending)) : wholeThreads(threads, source, members);
  }
  const dismiss = working();
  return (await findAll(threads.all).finally(dismiss)).map((email) => [email]);
}

/** A number of rows, in words. */
export const countRows = (n: number): string => (groupingChoice.value === "messages" ? t.messages : t.conversations)(n);

function subject({ threads }: Target, found: Filed[][]): string {
  return Array.isArray(threads) ? countRows(found.length) : t.messages(found.length);
}

/** The emails of a conversation that a move takes. In a search, the user's own and discarded ones stay if they can. */
function moving(emails: Filed[], source: Mailbox | undefined, to: Mailbox): Filed[] {
  if (source) return emails.filter((email) => email.mailboxIds[source.id]);
  if (to.role === "trash") return emails;
  const stays = (mailbox: Mailbox): boolean =>
    isDiscarded(mailbox) || mailbox.role === "sent" || mailbox.role === "drafts";
  const received = emails.filter((email) => !mailboxesOf(email).every(stays));
  return received.length > 0 ? received : emails;
}

/** Opens the next older conversation, or the next newer one at the end of the list. A selection opens none. */
export function leave({ selectedIn }: Target): void {
  const list = listing.value;
  const at = selectedIn ? undefined : list?.indexOf(openThreadId.value);
  const next = at === undefined ? undefined : (list?.rowAt(at + 1) ?? list?.rowAt(at - 1));
  if (next) navigate(listHref(next.threadId), { replace: true });
  else closeConversation();
}

export function move(target: Target, destination: Mailbox | Role): void {
  if (!permit(canMove(target, destination))) return;
  const { source } = target;
  const run = async (): Promise<void> => {
    const to = typeof destination === "string" ? (findRole(destination) ?? (await withRole(destination))) : destination;
    if (to.id === source?.id) return;
    if (target.isOpen) leave(target);
    const found = await resolve(target);
    const emails = found.flatMap((thread) => moving(thread, source, to));
    const changeOf = (email: Filed) => {
      const left = (source ? [source.id] : Object.keys(email.mailboxIds)).map((id) => [id, false]);
      return { mailboxIds: { ...Object.fromEntries(left), [to.id]: true } };
    };
    await change(emails, changeOf, t.moved(subject(target, found), nameOf(to)));
  };
  run().catch(toastError);
}

/** Moves to Trash. In Trash, or without access to it, it asks and then deletes. */
export function remove(target: Target): void {
  const { source, threads } = target;
  if (!permit(allows(target, "mayRemoveItems"))) return;
  if (!source || (source.role !== "trash" && mayAddTo("trash"))) {
    move(target, "trash");
    return;
  }
  // The question must count, and the answer delete, only what the filter shows.
  if (!Array.isArray(threads) && target.selectedIn?.isUnreadOnly) {
    findAll(threads.all).then((emails) => remove({ ...target, threads: [emails] }), toastError);
    return;
  }
  // The answer must not delete emails that join the conversation while the question is open.
  if (Array.isArray(threads) && threads.some(isSample)) {
    wholeThreads(threads, source).then((whole) => remove({ ...target, threads: whole }), toastError);
    return;
  }
  ask({
    title: source.role === "trash" ? t.deleteFromTrash : t.delete,
    submit: t.delete,
    isDestructive: true,
    body: <DeleteWarning messages={Array.isArray(threads) ? threads.flat().length : source.totalEmails} />,
    onSubmit: async () => {
      const emails = Array.isArray(threads) ? threads.flat() : await findAll(threads.all);
      await destroy(emails, source.id);
      target.selectedIn?.clearSelection();
      if (target.isOpen) closeConversation();
    },
  });
}

export function toggleJunk(target: Target): void {
  move(target, target.source?.role === "junk" ? "inbox" : "junk");
}

export function mark(target: Target, state: "read" | "unread"): void {
  if (!permit(allows(target, "maySetSeen"))) return;
  if (state === "unread" && target.isOpen) closeConversation();
  const done = state === "read" ? t.markedRead : t.markedUnread;
  resolve(target, state === "read" ? "unseenEmailIds" : "emailIds")
    .then((found) =>
      change(found.flat(), () => ({ keywords: { $seen: state === "read" } }), done(subject(target, found))),
    )
    .catch(toastError);
}

/** Marks the emails of the open conversation as read, each only once. */
export async function markOpened(thread: OpenThread): Promise<void> {
  const markRead = (emails: Filed[]): Promise<void> => {
    const allowed = emails.filter((email) => mayChange(email, "maySetSeen"));
    return change(allowed, () => ({ keywords: { $seen: true } }));
  };
  const unread = thread.admit();
  const represented = countOmitted(unread.filter((email) => mayChange(email, "maySetSeen")));
  if (represented === 0 || thread.isMarkingOmitted) return markRead(unread);
  thread.isMarkingOmitted = true;
  try {
    const unseen = await unsampled(unread, currentMailbox.value, "unseenEmailIds");
    // The sample's emails come last. Otherwise older unread ones would join it, and be expanded.
    await markRead([...unseen.filter((email) => isUnread(email) && !thread.knows(email.id)), ...unread]);
  } finally {
    thread.isMarkingOmitted = false;
  }
}

/** Whether every conversation has a star. */
export function hasStars({ threads }: Target): boolean {
  return Array.isArray(threads) && threads.every((emails) => emails.some(isStarred));
}

/** Stars the newest email of each conversation, or removes all stars if each has one. */
export function toggleStar(target: Target): void {
  if (!permit(allows(target, "maySetKeywords"))) return;
  const $flagged = !hasStars(target);
  const run = async (): Promise<void> => {
    const found = await resolve(target, $flagged ? "sample" : "emailIds");
    const emails = $flagged
      ? found.flatMap((thread) => (thread.some(isStarred) ? [] : thread.slice(-1)))
      : found.flat();
    const done = target.selectedIn && ($flagged ? t.starred : t.unstarred)(subject(target, found));
    await change(emails, () => ({ keywords: { $flagged } }), done);
  };
  run().catch(toastError);
}

/** Adds (true) and removes (false) keywords on every email. */
export async function setKeywords(target: Target, keywords: Record<string, boolean>, done: string): Promise<void> {
  await change((await resolve(target, "emailIds")).flat(), () => ({ keywords }), done);
}

/** Moves one message of a conversation. Its hidden copies follow it to Trash. */
export async function moveOne(email: Filed, role: Role): Promise<void> {
  const to = await withRole(role);
  const thread = openThread.value;
  const copies = (role === "trash" && thread?.copiesOf(email.id).filter((it) => mayChange(it, "mayRemoveItems"))) || [];
  const moved = [email, ...copies];
  const isLast = !thread?.omitted.value && thread?.emails.value?.every(({ id }) => moved.some((it) => it.id === id));
  if (isLast && currentMailbox.value?.id !== to.id) closeConversation();
  const changeOf = ({ mailboxIds }: Filed) => {
    // A message that returns to the inbox keeps its copies in ordinary folders.
    const sources = Object.keys(mailboxIds).filter((id) => isDiscarded(to) || isDiscarded(mailboxOf(id)));
    return { mailboxIds: { ...Object.fromEntries(sources.map((id) => [id, false])), [to.id]: true } };
  };
  await change(moved, changeOf, t.moved(t.messages(moved.length), nameOf(to)));
}
