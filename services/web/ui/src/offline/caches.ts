// The caches that pages fill, and what the service worker serves from them.
import { isUnreachable } from "../actions/retry";

export const PAGE_CACHE = "pages";
export const MAIL_CACHE = "mail";
/** A user's unsent messages, their files and their secret. Unlike mail, they stay when a session expires. */
export const fileCache = (address: string | undefined): string => `files ${address}`;
/** A request without a response for this long is answered from the caches. */
export const STALL_MS = 3000;

/** Chromium keeps the files of a deleted cache while a page refers to it. Those of a deleted entry go at once. */
export async function eraseCache(name: string): Promise<void> {
  // Pages that are not served securely have no caches.
  if (!(await globalThis.caches?.has(name).catch(() => false))) return;
  const cache = await caches.open(name);
  await Promise.all((await cache.keys()).map((key) => cache.delete(key, { ignoreVary: true })));
  await caches.delete(name);
}

function cacheOf({ method, mode, url }: Request): string | undefined {
  const { origin, pathname, searchParams } = new URL(url);
  if (method !== "GET" || origin !== location.origin || searchParams.has("account")) return undefined;
  if (pathname.startsWith("/jmap/view/")) return MAIL_CACHE;
  return pathname.startsWith("/assets/") || (pathname === "/" && mode === "navigate") ? PAGE_CACHE : undefined;
}

/** The server's response, or the stored one if that fails or stalls. Undefined for a request that is never stored. */
export function withFallback(request: Request): Promise<Response> | undefined {
  const cacheName = cacheOf(request);
  if (!cacheName) return undefined;
  const options = { cacheName, ignoreSearch: true, ignoreVary: true };
  const stored = () => caches.match(request.url, options).catch(() => undefined);
  // An asset never changes under its name.
  if (new URL(request.url).pathname.startsWith("/assets/")) return stored().then((found) => found ?? fetch(request));
  const fresh = fetch(request);
  const isAnswered = new Promise<boolean>((resolve) => {
    setTimeout(resolve, STALL_MS, false);
    fresh.then(
      ({ status }) => resolve(!isUnreachable(status)),
      () => resolve(false),
    );
  });
  // An entry is opened only if it is needed: its file outlasts a logout until the response is garbage collected.
  return isAnswered.then(async (is) => (is ? fresh : ((await stored()) ?? fresh)));
}
