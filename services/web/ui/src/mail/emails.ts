import { signal } from "@preact/signals";
import type { Address, Email, IdSet, Mailbox } from "../jmap/types";
import { me } from "../shared/session";
import { mailboxOf } from "./mailboxes";
import { t } from "./messages";
import { withoutOverrides } from "./text";
import { isDiscarded } from "./view";

/** The properties of an email that can change. */
export const FILED = ["id", "mailboxIds", "keywords"] as const;
export const SUMMARY = [
  ...FILED,
  "threadId",
  "receivedAt",
  "from",
  "to",
  "subject",
  "preview",
  "hasAttachment",
  "messageId",
] as const;
/** Marks each email of a thread of which only a sample is loaded. */
export interface Sample {
  threadId: string;
  /** When the thread's newest email arrived. */
  until: number;
  /** The number of emails with the same mailboxes and state that this one represents. */
  omitted: number;
}
export type Filed = Pick<Email, (typeof FILED)[number]> & { sample?: Sample };
/** Loaded only where they are shown. */
export type Extra = Partial<Pick<Email, "cc" | "bcc" | "size">> & { sentBy?: string | null };
export type Summary = Pick<Email, (typeof SUMMARY)[number]> & Filed & Extra;

/** The members to add (true) and to remove (false). */
export interface Change {
  mailboxIds?: Record<string, boolean>;
  keywords?: Record<string, boolean>;
}

/** Changes by email id that are shown before the server has confirmed them, oldest first. */
export const pending = signal<Map<string, Change>[]>([]);
/** The same for drafts that wait to be sent or discarded. */
export const hiddenDrafts = signal<Map<string, Change>[]>([]);

function changed(members: IdSet, change: Record<string, boolean> = {}): IdSet {
  return Object.fromEntries(Object.entries({ ...members, ...change }).filter(([, is]) => is)) as IdSet;
}

export const withPending = <T extends Filed>(email: T): T =>
  withChanges(email, [...pending.value, ...hiddenDrafts.value]);

export function withChanges<T extends Filed>(email: T, all: Map<string, Change>[]): T {
  let { mailboxIds, keywords } = email;
  for (const change of all.flatMap((changes) => changes.get(email.id) ?? [])) {
    mailboxIds = changed(mailboxIds, change.mailboxIds);
    keywords = changed(keywords, change.keywords);
  }
  return { ...email, mailboxIds, keywords };
}

export const isDraft = (email: Filed): boolean => "$draft" in email.keywords;
export const isUnread = (email: Filed): boolean => !email.keywords.$seen && !isDraft(email);
export const isStarred = (email: Filed): boolean => "$flagged" in email.keywords;

/** The number of emails that these represent, and that are not loaded. */
export const countOmitted = (emails: Filed[]): number =>
  emails.reduce((sum, { sample }) => sum + (sample?.omitted ?? 0), 0);

export const mailboxesOf = (email: Filed): Mailbox[] =>
  Object.keys(email.mailboxIds).flatMap((id) => mailboxOf(id) ?? []);

/** The part of a thread that a mailbox shows. Trash and Junk have their own parts. A search shows all. */
export function shownIn<T extends Filed>(mailbox: Mailbox | undefined, thread: T[]): T[] {
  const emails = thread.map(withPending);
  if (!mailbox) return emails;
  if (isDiscarded(mailbox)) return emails.filter((email) => email.mailboxIds[mailbox.id]);
  return emails.filter((email) => !mailboxesOf(email).every(isDiscarded));
}

export function displayName({ name, email }: Address): string {
  return withoutOverrides(name?.trim() || email);
}

/** The same, but "me" for the user. */
export function shortName(address: Address): string {
  return address.email.toLowerCase() === me.value?.address.toLowerCase() ? t.me : displayName(address);
}

export function chunks<T>(all: T[], size: number): T[][] {
  return Array.from({ length: Math.ceil(all.length / size) }, (_, at) => all.slice(at * size, (at + 1) * size));
}
