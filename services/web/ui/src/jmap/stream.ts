import type { News } from "./sharedStream";

const PING_SECONDS = 30;

/** Opens the event stream, and keeps it open until the returned function is called. */
export function openStream(tell: (news: News) => void): () => void {
  let source: EventSource | undefined;
  let timer: ReturnType<typeof setTimeout> | undefined;
  let failures = 0;

  function close(): void {
    clearTimeout(timer);
    source?.close();
  }

  function reconnectIn(ms: number): void {
    clearTimeout(timer);
    timer = setTimeout(connect, ms);
  }

  function connect(): void {
    close();
    source = new EventSource(`/jmap/events?types=*&closeafter=no&ping=${PING_SECONDS}`);
    const alive = (): void => reconnectIn(PING_SECONDS * 2500);
    alive();
    source.addEventListener("ping", alive);
    source.addEventListener("open", () => {
      failures = 0;
      tell({ kind: "opened" });
    });
    source.addEventListener("state", (event) => {
      alive();
      tell({ kind: "changed", changed: JSON.parse(event.data).changed });
    });
    source.addEventListener("error", () => {
      close();
      reconnectIn(Math.min(500 * 2 ** failures++, 15_000) * (1 + Math.random() / 2));
      tell({ kind: "failed" });
    });
  }

  connect();
  return close;
}
