import { batch, signal } from "@preact/signals";
import { errorText, HttpError, isExpired, request, requestText } from "./http";
import { common } from "./messages";

export interface Me {
  address: string;
  totp: boolean;
  recoveryCodesLeft: number;
  /** A full administrator has no `role`. */
  admin: { global: boolean; domains: string[]; role?: string } | null;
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
/** Run first at a logout, while nothing is removed yet. One that returns false cancels it. */
export const logoutChecks = new Set<() => boolean>();
/** Run before logout, to remove what the browser keeps of the account. */
export const beforeLogout = new Set<() => void | Promise<void>>();

/** Set while the page reloads after a logout, or after another user's login. It then shows nothing. */
export const hasEnded = signal(false);

type News = { kind: "loggedIn"; address: string } | { kind: "loggingOut" | "loggedOut" };

/** Reaches the other tabs of web mail and of the console. They all share one session cookie. */
const tabs = new BroadcastChannel("postino.session");
export const tellTabs = (news: News): void => tabs.postMessage(news);

export function onNews(kind: News["kind"], listener: (news: News) => void): void {
  tabs.addEventListener("message", ({ data }: MessageEvent<News>) => data.kind === kind && me.value && listener(data));
}

/** Nothing of the previous account may stay on the screen or in memory. */
function end(): void {
  hasEnded.value = true;
  location.replace(location.pathname);
}

function recheck(): void {
  if (me.value) refreshMe().catch(() => undefined);
}

onNews("loggedOut", end);
onNews("loggedIn", (news) => {
  if ("address" in news && news.address !== me.value?.address) end();
  else if (isExpired.value) recheck();
});
// No news comes from another origin, such as a console on its own port, or reaches the back/forward cache.
document.addEventListener("visibilitychange", () => document.hidden || recheck());

function adopt(user: Me): void {
  if (!me.value || isExpired.value) tellTabs({ kind: "loggedIn", address: user.address });
  if (me.value && me.value.address !== user.address) {
    end();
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

export async function logIn(address: string, password: string, code?: string, newPassword?: string): Promise<void> {
  adopt(await request<Me>("POST", "/api/session", { address, password, code, newPassword }));
}

/** The user must learn of a failure before leaving the device. */
const LOGOUT_MS = 10_000;

export async function logOut(): Promise<void> {
  for (const check of logoutChecks) if (!check()) throw new Error(common.notLoggedOut);
  for (const step of beforeLogout) await step();
  await requestText("DELETE", "/api/session", undefined, LOGOUT_MS).catch((error) => {
    throw new Error(`${common.notLoggedOut} ${errorText(error)}`);
  });
  tellTabs({ kind: "loggedOut" });
  end();
}
