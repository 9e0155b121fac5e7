import { batch, signal } from "@preact/signals";
import { HttpError, isExpired, request } from "./http";
import { common } from "./messages";
import { readItem, writeItem } from "./stored";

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
export const logoutChecks = new Set<() => Promise<boolean>>();
/** Run before logout, to remove what the browser keeps of the account. */
export const beforeLogout = new Set<() => void | Promise<void>>();

type Logout = { address: string | undefined };
const LOGOUT = "postino.logout";
/** A logout that the server has not confirmed. It is stored on any device, and every page of the site finishes it. */
export const unfinishedLogout = signal(readItem<Logout>(LOGOUT));

/** Set from a logout, or another user's login, until the page has reloaded. It then shows no mail. */
export const hasEnded = signal(unfinishedLogout.peek() !== undefined);

type News = { kind: "loggedIn"; address: string } | { kind: "loggingOut" | "loggedOut" };

/** Reaches the other tabs of web mail and of the console. They all share one session cookie. */
const tabs = new BroadcastChannel("postino.session");
export const tellTabs = (news: News): void => tabs.postMessage(news);

export function onNews(kind: News["kind"], listener: (news: News) => void): void {
  tabs.addEventListener("message", ({ data }: MessageEvent<News>) => data.kind === kind && me.value && listener(data));
}

let isReloading = false;

/** Nothing of the previous account may stay on the screen or in memory. */
export function end(): void {
  if (isReloading) return;
  isReloading = true;
  hasEnded.value = true;
  location.replace(location.pathname);
}

function recheck(): void {
  if (me.value) refreshMe().catch(() => undefined);
}

function beginLogout(logout: Logout): void {
  // The fragment may have the text of a search.
  history.replaceState(null, "", location.pathname);
  batch(() => {
    unfinishedLogout.value = logout;
    hasEnded.value = true;
  });
}

/** Follows the logout of another tab. */
function followLogout(): void {
  const logout = readItem<Logout>(LOGOUT);
  if (logout) beginLogout(logout);
  else if (unfinishedLogout.value) end();
}

addEventListener("storage", ({ key }) => key === LOGOUT && followLogout());
addEventListener("pageshow", ({ persisted }) => persisted && followLogout());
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
  if (hasEnded.value) return;
  try {
    adopt(await request<Me>("GET", "/api/session"));
  } catch (error) {
    if (!(error instanceof HttpError && error.status === 401)) throw error;
    me.value ??= null;
  }
}

interface Login {
  address: string;
  password: string;
  code: string | undefined;
  newPassword: string | undefined;
  /** Whether the session lasts after the browser closes. */
  remember: boolean;
}

export async function logIn(login: Login): Promise<void> {
  adopt(await request<Me>("POST", "/api/session", login));
}

export async function logOut(): Promise<void> {
  for (const check of logoutChecks) if (!(await check())) throw new Error(common.notLoggedOut);
  for (const step of beforeLogout) await step();
  const logout = { address: me.value?.address };
  writeItem(LOGOUT, logout);
  beginLogout(logout);
}

/** Call it when the server has ended the session. */
export function completeLogout(): void {
  writeItem(LOGOUT, undefined);
  tellTabs({ kind: "loggedOut" });
  end();
}
