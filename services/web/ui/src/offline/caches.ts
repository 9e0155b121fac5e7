// The caches that pages fill, and what the service worker serves from them.

export const PAGE_CACHE = "pages";
export const MAIL_CACHE = "mail";

function cacheOf({ method, mode, url }: Request): string | undefined {
  const { origin, pathname, searchParams } = new URL(url);
  if (method !== "GET" || origin !== location.origin || searchParams.has("account")) return undefined;
  if (pathname.startsWith("/jmap/view/")) return MAIL_CACHE;
  return pathname.startsWith("/assets/") || (pathname === "/" && mode === "navigate") ? PAGE_CACHE : undefined;
}

/** The server's response, or else the stored one. Undefined for a request that is never stored. */
export function withFallback(request: Request): Promise<Response> | undefined {
  const cacheName = cacheOf(request);
  if (!cacheName) return undefined;
  const options = { cacheName, ignoreSearch: true, ignoreVary: true };
  return fetch(request).catch(async () => (await caches.match(request.url, options)) ?? Response.error());
}
