// A page shows one account: the user's own, or the shared one in `/?account=ID`.
import { computed, signal } from "@preact/signals";
import { compareRoughly } from "../shared/format";

export interface SharedAccount {
  id: string;
  address: string;
}

/** Undefined while the page shows the user's own account. */
export const sharedId = new URLSearchParams(location.search).get("account") || undefined;

/** The accounts that share something with the user, by address. */
export const sharedAccounts = signal<SharedAccount[]>([]);
/** Only `accountNotFound` clears it, because the session also lacks the account during an outage. */
export const openShared = signal<SharedAccount | undefined>(undefined);

/** Whether the page is for an account that the user cannot read. */
export const isRevoked = computed(() => sharedId !== undefined && !openShared.value);

export const accountHref = ({ id }: SharedAccount): string => `/?${new URLSearchParams({ account: id })}`;

export function adoptAccounts(accounts: Record<string, { name: string }>, ownId: string): void {
  sharedAccounts.value = Object.entries(accounts)
    .flatMap(([id, { name }]) => (id === ownId ? [] : { id, address: name }))
    .sort((a, b) => compareRoughly(a.address, b.address));
}
