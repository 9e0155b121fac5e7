// A browser opens six HTTP/1.1 connections to a host, so only one tab, the leader, has the event stream.
//
// A tab claims the stream, and opens it unless an older claim answers in time. Followers repeat their claim,
// which replaces a leader that has crashed or is suspended. Web Locks would not notice a suspended leader, and
// pages on plain HTTP lack them.

/** After "opened", earlier changes may have been missed. */
export type News =
  { kind: "opened" } | { kind: "failed" } | { kind: "changed"; changed: Record<string, Record<string, string>> };

/** `connection` identifies the leader's last opened connection. */
type Message = News | { kind: "claim"; rank: string; connection: number | undefined } | { kind: "left" };

/** How long a claim waits for an answer if there is probably no leader, and if there is probably one. */
const VACANT_MS = 100;
const ANSWER_MS = 1000;
/** A follower claims after this time without any claim. */
const CHECK_MS = 4000;

export class SharedStream {
  private isMember = false;
  /** Set while this tab claims or leads. The lowest wins. */
  private rank: string | undefined;
  /** Set while this tab leads. */
  private close: (() => void) | undefined;
  /** The connection whose changes this tab has followed without a gap. */
  private connection: number | undefined;
  private timer: ReturnType<typeof setTimeout> | undefined;

  constructor(
    private readonly tabs: Pick<BroadcastChannel, "postMessage" | "onmessage">,
    private readonly open: (tell: (news: News) => void) => () => void,
    private readonly onNews: (news: News) => void,
  ) {
    tabs.onmessage = ({ data }) => this.isMember && this.receive(data);
  }

  /** Starts, or starts again: a leader reconnects. "opened" follows. */
  join(): void {
    this.resign();
    this.isMember = true;
    this.connection = undefined;
    this.claim(VACANT_MS);
  }

  /** Hands the stream over before the page is closed or frozen. */
  leave(): void {
    if (this.rank) this.post({ kind: "left" });
    this.resign();
    this.isMember = false;
  }

  /** Takes over unless the leader answers. */
  check(): void {
    if (this.isMember && !this.rank) this.claim(ANSWER_MS);
  }

  private receive(message: Message): void {
    if (message.kind === "left") {
      if (!this.rank) this.claim(VACANT_MS);
    } else if (message.kind !== "claim") {
      this.onNews(message);
    } else if (this.rank && this.rank < message.rank) {
      this.announce();
    } else {
      this.resign();
      this.timer = setTimeout(() => this.check(), CHECK_MS);
      if (message.connection !== undefined) this.follow(message.connection);
    }
  }

  private claim(waitMs: number): void {
    clearTimeout(this.timer);
    this.rank = `${Date.now()} ${Math.random()}`;
    this.announce();
    this.timer = setTimeout(() => {
      this.connection = undefined;
      this.close = this.open((news) => this.relay(news));
    }, waitMs);
  }

  private relay(news: News): void {
    if (news.kind === "opened") {
      this.follow(Math.random());
      this.announce();
    } else {
      this.post(news);
      this.onNews(news);
    }
  }

  private follow(connection: number): void {
    if (connection === this.connection) return;
    this.connection = connection;
    this.onNews({ kind: "opened" });
  }

  private announce(): void {
    if (this.rank) this.post({ kind: "claim", rank: this.rank, connection: this.close && this.connection });
  }

  private resign(): void {
    clearTimeout(this.timer);
    this.close?.();
    this.close = undefined;
    this.rank = undefined;
  }

  private post(message: Message): void {
    this.tabs.postMessage(message);
  }
}
