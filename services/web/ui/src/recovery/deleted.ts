// Lists and restores deleted mail.

import { computed } from "@preact/signals";
import { call, JmapError, session } from "../jmap/client";
import type { Address, Failure } from "../jmap/types";
import { chunks } from "../mail/emails";
import { labelOf, mailboxes, pathOf } from "../mail/mailboxes";
import { folded } from "../shared/folded";

export interface Deleted {
  id: string;
  subject: string;
  from: Address[] | null;
  mailboxName: string;
  receivedAt: string;
  deletedAt: string;
}

export interface Page {
  list: Deleted[];
  /** The cursor of the next page. */
  next: string | null;
  /** In seconds; 0 if the server keeps no deleted mail. */
  recoveryPeriod: number;
}

export interface Search {
  /** Words that must all be in the sender, the subject or the folder's name. */
  text: string;
  deletedSince: string | null;
}

const labels = computed(() => new Map(mailboxes.value.map((mailbox) => [pathOf(mailbox), labelOf(mailbox)])));

/** The former folder, which may no longer exist. */
export const folderOf = ({ mailboxName }: Deleted): string => labels.value.get(mailboxName) ?? mailboxName;

function matches(email: Deleted, words: string[]): boolean {
  const [sender] = email.from ?? [];
  const text = folded([sender?.name, sender?.email, email.subject, folderOf(email)].join(" "));
  return words.every((word) => text.includes(word));
}

/** Reads pages from the cursor on, until at least `wanted` messages match or none are left. */
export async function find(search: Search, wanted: number, cursor: string | null = null): Promise<Page> {
  const words = folded(search.text).match(/\S+/g) ?? [];
  // Null asks for the largest page.
  const limit = words.length === 0 && Number.isFinite(wanted) ? wanted : null;
  const list: Deleted[] = [];
  for (let next = cursor; ;) {
    const page = await call<Page>("DeletedEmail/list", { deletedSince: search.deletedSince, cursor: next, limit });
    list.push(...page.list.filter((email) => matches(email, words)));
    next = page.next;
    if (!next || list.length >= wanted) return { ...page, list };
  }
}

export interface Outcome {
  restored: Deleted[];
  overQuota: number;
  /** Expired, or restored by another request. */
  notFound: number;
}

/** Takes messages in the order of the list. Without `mailboxId`, each returns to its former folder. */
export async function restore(emails: Deleted[], mailboxId: string | null): Promise<Outcome> {
  const outcome: Outcome = { restored: [], overQuota: 0, notFound: 0 };
  // Earliest deletion first, which keeps their order in IMAP.
  for (const chunk of chunks(emails.toReversed(), session().maxObjectsInSet)) {
    const given = { ids: chunk.map(({ id }) => id), mailboxId };
    const { notRestored } = await call<{ notRestored: Record<string, Failure> }>("DeletedEmail/restore", given);
    for (const email of chunk) {
      const failure = notRestored[email.id];
      if (!failure) outcome.restored.push(email);
      else if (failure.type === "overQuota" || failure.type === "notFound") outcome[failure.type]++;
      else throw new JmapError(failure);
    }
  }
  return outcome;
}
