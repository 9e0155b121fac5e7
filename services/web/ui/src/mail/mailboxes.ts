import { computed, signal } from "@preact/signals";
import { call, JmapError, set } from "../jmap/client";
import type { GetResponse, Mailbox } from "../jmap/types";
import { messages } from "../shared/i18n";

/** In the order of the folder list. The values are the names that a missing mailbox gets. */
const ROLES = { inbox: "INBOX", drafts: "Drafts", sent: "Sent", archive: "Archive", junk: "Junk", trash: "Trash" };
export type Role = keyof typeof ROLES;

/** The top-level mailbox in which snoozed emails wait. */
export const SNOOZED = "Snoozed";
export const isSnoozed = (mailbox: Mailbox | undefined): boolean =>
  mailbox?.name === SNOOZED && !mailbox.parentId && !mailbox.role;

const names = messages<Record<Role | "snoozed", string>>(
  { ...ROLES, inbox: "Inbox", snoozed: SNOOZED },
  {
    inbox: "In arrivo",
    drafts: "Bozze",
    sent: "Inviata",
    archive: "Archivio",
    junk: "Indesiderata",
    trash: "Cestino",
    snoozed: "Posticipati",
  },
);

export const isRole = (text: string | null | undefined): text is Role => Object.hasOwn(ROLES, text ?? "");

/** Every mailbox, each followed by its children. */
export const mailboxes = signal<Mailbox[]>([]);
const byId = computed(() => new Map(mailboxes.value.map((mailbox) => [mailbox.id, mailbox])));

export const mailboxOf = (id: string | null | undefined): Mailbox | undefined => byId.value.get(id ?? "");
export const findRole = (role: Role): Mailbox | undefined => mailboxes.value.find((mailbox) => mailbox.role === role);

/** The name that the user sees. */
export const nameOf = (mailbox: Mailbox): string =>
  isRole(mailbox.role) ? names[mailbox.role] : isSnoozed(mailbox) ? names.snoozed : mailbox.name;

/** The mailbox's ancestors and itself, from the top. */
export function lineOf(mailbox: Mailbox): Mailbox[] {
  const parent = mailboxOf(mailbox.parentId);
  return parent ? [...lineOf(parent), mailbox] : [mailbox];
}

/** The name in IMAP and Sieve, such as "Projects/2026". */
export function pathOf(mailbox: Mailbox): string {
  return lineOf(mailbox)
    .map(({ name }) => name)
    .join("/");
}

/** The path that the user sees. */
export const labelOf = (mailbox: Mailbox): string => lineOf(mailbox).map(nameOf).join("/");

export function adoptMailboxes(list: Mailbox[]): void {
  const order = Object.keys(ROLES);
  const rank = (mailbox: Mailbox): number =>
    isRole(mailbox.role) ? order.indexOf(mailbox.role) : isSnoozed(mailbox) ? 0.5 : order.length;
  const { compare } = new Intl.Collator(undefined, { numeric: true });
  const sorted = list.toSorted((a, b) => rank(a) - rank(b) || a.sortOrder - b.sortOrder || compare(a.name, b.name));
  const under = (parentId: string | null): Mailbox[] =>
    sorted.filter((mailbox) => mailbox.parentId === parentId).flatMap((mailbox) => [mailbox, ...under(mailbox.id)]);
  mailboxes.value = under(null);
}

export async function loadMailboxes(): Promise<void> {
  adoptMailboxes((await call<GetResponse<Mailbox>>("Mailbox/get")).list);
}

/** The mailbox with this role. If there is none, the one with the usual name gets the role, or is created. */
export async function withRole(role: Role): Promise<Mailbox> {
  if (!findRole(role)) await loadMailboxes();
  let refusal: unknown;
  if (!findRole(role)) {
    const name = ROLES[role];
    const named = mailboxes.value.find((mailbox) => !mailbox.parentId && !mailbox.role && mailbox.name === name);
    const change = named ? { update: { [named.id]: { role } } } : { create: { m: { name, role, isSubscribed: true } } };
    // Another tab may have been faster.
    await set("Mailbox", change).catch((error) => {
      refusal = error;
    });
    await loadMailboxes();
  }
  const found = findRole(role);
  if (!found) throw refusal ?? new JmapError({ type: "serverUnavailable" });
  return found;
}
