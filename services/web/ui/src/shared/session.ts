import { batch, signal } from "@preact/signals";
import { HttpError, isExpired, request } from "./http";

export interface Me {
  address: string;
  totp: boolean;
  recoveryCodesLeft: number;
  admin: { global: boolean; domains: string[] } | null;
  /** Whether this listener serves web mail, and the console. */
  mail: boolean;
  console: boolean;
  /** The session began with single sign-on. */
  sso?: true;
  /** The account has no password of its own. */
  external?: true;
  /** `admin` is null because administrators must use single sign-on or TOTP. */
  adminWithheld?: true;
}

/** Undefined until it is known; null if nobody is logged in. */
export const me = signal<Me | null | undefined>(undefined);
/** Run before logout, to remove what the browser keeps of the account. */
export const beforeLogout = new Set<() => void | Promise<void>>();

function adopt(user: Me): void {
  // Nothing of the previous account may stay in memory.
  if (me.value && me.value.address !== user.address) {
    location.replace(location.pathname);
    return;
  }
  batch(() => {
    me.value = user;
    isExpired.value = false;
  });
}

export async function refreshMe(): Promise<void> {
  try {
    adopt(await request<Me>("GET", "/api/session"));
  } catch (error) {
    if (!(error instanceof HttpError && error.status === 401)) throw error;
    me.value ??= null;
  }
}

export async function logIn(address: string, password: string, code?: string): Promise<void> {
  adopt(await request<Me>("POST", "/api/session", { address, password, code }));
}

export async function logOut(): Promise<void> {
  for (const step of beforeLogout) await step();
  await request("DELETE", "/api/session");
  location.replace(location.pathname);
}
