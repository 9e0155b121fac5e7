import { signal } from "@preact/signals";
import { call, direct } from "../jmap/client";
import { onChange } from "../jmap/push";
import type { GetResponse, Identity } from "../jmap/types";

/** The name of an identity that exists only for a check. An interrupted request can leave one behind. */
export const TRIAL = "Postino address check";
/** The time in which a running check removes its own. */
const TRIAL_MS = 10_000;

/** The account's own address comes first. */
export const identities = signal<Identity[]>([]);

export async function loadIdentities(): Promise<Identity[]> {
  const { list } = await call<GetResponse<Identity>>("Identity/get");
  identities.value = list.filter(({ name }) => name !== TRIAL);
  const destroy = list.filter(({ name }) => name === TRIAL).map(({ id }) => id);
  if (destroy.length) setTimeout(() => direct.call("Identity/set", { destroy }).catch(() => undefined), TRIAL_MS);
  return identities.value;
}

/** The identities, from memory if possible, so that a new message opens without a connection. */
export async function knownIdentities(): Promise<Identity[]> {
  return identities.value.length ? identities.value : loadIdentities();
}

/** The identity with another address. Its id is only for `identityOf`, which returns the server's id. */
export const withAddress = (base: Identity, email: string): Identity => ({ ...base, id: `${base.id} ${email}`, email });

/** The first identity stands in for one that was removed. */
export function identityOf(choice: string): Identity {
  const [, id, email] = /^(\S*) ?(.*)/.exec(choice) ?? [];
  const found = identities.value.find((identity) => identity.id === id) ?? identities.value[0];
  if (!found) throw new Error("The identities are not loaded");
  return email ? { ...found, email } : found;
}

/** Whether the identity behind a choice still exists. */
export const hasIdentity = (choice: string): boolean => identityOf(choice).id === choice.split(" ")[0];

// The next connection of the event stream repeats a load that fails.
onChange("Identity", () => loadIdentities().catch(() => undefined));
