// Addresses that the user may send from without having an identity for them: subaddresses and those of a catch-all.
import { direct } from "../jmap/client";
import type { Address, Identity } from "../jmap/types";
import { stalls } from "../offline/stall";
import { isOffline } from "../shared/http";
import { distinct, isValid } from "./addresses";
import { TRIAL, withAddress } from "./identities";
import { owner } from "./reply";

export const ORIGINAL_TO = "header:X-Original-To:asAddresses:all";
/** An unknown address costs a request. */
const MAX_ADDRESSES = 4;

/** Whether the user may send from the address, and it reaches nobody else. The server tells only of an identity. */
async function isPersonal(email: string): Promise<boolean> {
  if (isOffline.value) return false;
  const check = direct.batch<[unknown, { shared: string[] }, { destroyed?: string[] | null }]>(
    ["Identity/set", { create: { trial: { email, name: TRIAL } } }],
    ["Address/shared", { addresses: [email] }],
    ["Identity/set", { destroy: ["#trial"] }],
  );
  if (await stalls(check)) return false;
  const [, { shared }, { destroyed }] = await check;
  // The identity then existed throughout.
  return Boolean(destroyed?.length) && !shared.length;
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
