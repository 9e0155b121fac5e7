// The page's inline script reads the preloaded responses while the application's script compiles.
// The application then renders its first list in the task that starts it, without a frame in between.

export interface Reply {
  status: number;
  text: string;
}

declare global {
  /** By path. A reply is undefined if its request has failed. */
  var preloaded: Map<string, Promise<Reply | undefined>> | undefined;
}

/** A request without a response for this long has failed. */
export const TIMEOUT_MS = 60_000;
export const HEADERS = { "X-Requested-With": "postino" };

export async function fetchReply(path: string, options: RequestInit): Promise<Reply | undefined> {
  try {
    const response = await fetch(path, options);
    return { status: response.status, text: await response.text() };
  } catch {
    return undefined;
  }
}

/** For the inline script, which follows the page's preload links. */
export function readPreloads(): void {
  globalThis.preloaded = new Map();
  for (const link of document.querySelectorAll("link[as=fetch]")) {
    const path = link.getAttribute("href") ?? "";
    globalThis.preloaded.set(path, fetchReply(path, { headers: HEADERS, signal: AbortSignal.timeout(TIMEOUT_MS) }));
  }
}

/** Only the first request for a path gets its preloaded reply. */
export function takePreloaded(path: string): Promise<Reply | undefined> | undefined {
  const reply = globalThis.preloaded?.get(path);
  globalThis.preloaded?.delete(path);
  return reply;
}
