// Addresses that the user may send from without having an identity for them: subaddresses and those of a catch-all.
import { batch } from "../jmap/client";
import type { Address, Identity, SetResponse } from "../jmap/types";
import { distinct, isValid } from "./addresses";
import { withAddress } from "./identities";
import { owner } from "./reply";

export const ORIGINAL_TO = "header:X-Original-To:asAddresses:all";
/** An unknown address costs a request. */
const MAX_ADDRESSES = 4;

/** Whether the user may send from the address, and it reaches nobody else. The server tells only of an identity. */
async function isPersonal(email: string): Promise<boolean> {
  const [{ created }, { shared }] = await batch<[SetResponse, { shared: string[] }, unknown]>(
    ["Identity/set", { create: { trial: { email } } }],
    ["Address/shared", { addresses: [email] }],
    ["Identity/set", { destroy: ["#trial"] }],
  );
  return Boolean(created?.trial) && !shared.length;
}

/** An identity for each of the addresses that has none, and is the user's alone. `personal` is a part of `all`. */
export async function furtherIdentities(list: Address[], all: Identity[], personal: Identity[]): Promise<Identity[]> {
  const found: Identity[] = [];
  for (const address of distinct(list.filter(isValid), all).slice(0, MAX_ADDRESSES)) {
    const base = owner(all, address)
      ? owner(personal, address)
      : (await isPersonal(address.email).catch(() => false)) && all[0];
    if (base) found.push(withAddress(base, address.email));
  }
  return found;
}
