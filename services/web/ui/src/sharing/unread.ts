// The unread messages of the accounts that the page does not show.
import { signal } from "@preact/signals";
import { sharedAccounts } from "../jmap/accounts";
import { call, session } from "../jmap/client";
import { onChangeAnywhere } from "../jmap/push";
import type { GetResponse, Mailbox } from "../jmap/types";
import { painted } from "../mail/paint";

type Counted = Pick<Mailbox, "role" | "unreadEmails">;

/** Those of the inbox. Without access to it, those of the shared folders that have no special use. */
export function unreadIn(mailboxes: Counted[]): number {
  const inbox = mailboxes.find(({ role }) => role === "inbox");
  return inbox?.unreadEmails ?? mailboxes.reduce((sum, { role, unreadEmails }) => sum + (role ? 0 : unreadEmails), 0);
}

/** By account id. */
export const unreadCounts = signal<Record<string, number>>({});
const stale = new Set<string>();
let isLoading = false;

/** Loads one account at a time, so that a failure affects no other. Without `changed`, it loads all. */
async function reload(changed?: string[]): Promise<void> {
  const shared = sharedAccounts.peek().map(({ id }) => id);
  if (shared.length === 0) return;
  for (const id of [session().ownId, ...shared]) {
    if (id !== session().accountId && (!changed || changed.includes(id))) stale.add(id);
  }
  if (isLoading) return;
  isLoading = true;
  for (const accountId of stale) {
    stale.delete(accountId);
    const given = { accountId, properties: ["role", "unreadEmails"] };
    // The next change, or the next connection of the event stream, repeats a load that fails.
    const found = await call<GetResponse<Counted>>("Mailbox/get", given).catch(() => undefined);
    if (found) unreadCounts.value = { ...unreadCounts.value, [accountId]: unreadIn(found.list) };
  }
  isLoading = false;
}

void painted.then(() => {
  sharedAccounts.subscribe(() => void reload());
  onChangeAnywhere("Mailbox", (_, accounts) => void reload(accounts));
});
