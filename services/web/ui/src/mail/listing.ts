import { computed, signal } from "@preact/signals";
import { type Call, ref } from "../jmap/client";
import type { QueryResponse } from "../jmap/types";
import { type Extra, isUnread, type Summary, shownIn, withPending } from "./emails";
import { Feed } from "./feed";
import { groupingChoice } from "./grouping";
import { mailboxOf } from "./mailboxes";
import { ORDERS, type Order } from "./order";
import type { Filter } from "./search";
import { Summaries } from "./summaries";
import { isUnreadOnly, order, query, searchText } from "./view";

export interface Snippet {
  emailId: string;
  subject: string | null;
  preview: string | null;
}

/** A conversation in the list. */
export interface Row {
  /** Without conversations, the id of the email. */
  threadId: string;
  /** The first email that matches, in the order of the list. */
  email: Summary;
  /** The thread or a sample of it, oldest first. */
  emails: Summary[];
  snippet: Snippet | undefined;
}

/** Consecutive rows of a list. */
export interface Slice {
  position: number;
  rows: Row[];
  /** For a search with more results: the number known so far. */
  total: number;
  hasMore: boolean;
}

const FIRST_ROWS = 50;
/** The most emails that are loaded for a row. Those of the first rows fit in one Email/get. */
const SAMPLE_SIZE = 20;
/** Rows that are loaded on each side of the visible ones. */
const AHEAD = 40;
/** The next load starts when fewer loaded rows than this are left on one side. */
const RESERVE = 12;

/** The conversations of a mailbox or a search. Only those around the visible rows are in memory. */
export class Listing extends Feed<Slice> {
  /** The selected rows by thread id; "all" includes those that were never loaded. */
  readonly selection = signal<Map<string, Row> | "all">(new Map());
  /** The row that keys act on. It follows its thread, and keeps its index if the thread leaves. */
  private readonly mark = signal<{ index: number; threadId?: string }>({ index: 0 });
  private wanted = { position: 0, limit: FIRST_ROWS };
  /** The emails that the unread filter has listed. They stay when they are read. */
  private readonly listed = new Set<string>();
  private readonly summaries = new Summaries();

  constructor(
    private readonly scope: Filter,
    /** Undefined for a search. */
    readonly mailboxId: string | undefined,
    readonly order: Order,
    readonly isUnreadOnly: boolean,
    private readonly collapseThreads: boolean,
  ) {
    super();
  }

  /** Matches the emails that the list shows now. */
  get filter(): Filter {
    if (!this.isUnreadOnly) return this.scope;
    const kept = this.listed.size > 0 ? [{ emailIds: [...this.listed] }] : [];
    const unread = { operator: "OR", conditions: [{ notKeyword: "$seen" }, ...kept] };
    return { operator: "AND", conditions: [this.scope, unread] };
  }

  private extraProperties(): (keyof Extra)[] {
    const role = mailboxOf(this.mailboxId)?.role;
    const recipients = role === "sent" || role === "drafts" ? (["cc", "bcc"] as const) : [];
    return this.order === "size" ? [...recipients, "size"] : [...recipients];
  }

  /** The loaded rows with the pending changes. */
  readonly slice = computed((): Slice | undefined => {
    const [loaded, id] = [this.data.value, this.mailboxId];
    if (!loaded) return undefined;
    const rows = loaded.rows
      .map((row) => ({ ...row, emails: shownIn(mailboxOf(id), row.emails) }))
      .filter(({ emails }) => !id || emails.some((email) => email.mailboxIds[id]));
    return { ...loaded, rows, total: loaded.total - loaded.rows.length + rows.length };
  });

  readonly cursor = computed(() => {
    const { index, threadId } = this.mark.value;
    return this.indexOf(threadId) ?? Math.max(0, Math.min(index, (this.slice.value?.total ?? 0) - 1));
  });

  rowAt(index: number): Row | undefined {
    const slice = this.slice.value;
    return slice?.rows[index - slice.position];
  }

  indexOf(threadId: string | undefined): number | undefined {
    const slice = this.slice.value;
    const at = slice?.rows.findIndex((row) => row.threadId === threadId) ?? -1;
    return slice && at >= 0 ? slice.position + at : undefined;
  }

  moveCursor(to: number): void {
    const index = Math.max(0, Math.min(to, (this.slice.value?.total ?? 0) - 1));
    this.mark.value = { index, threadId: this.rowAt(index)?.threadId };
  }

  isSelected(row: Row): boolean {
    return this.selection.value === "all" || this.selection.value.has(row.threadId);
  }

  select(rows: Row[], isSelected: boolean): void {
    const old = this.selection.value;
    const next = new Map(old === "all" ? this.slice.value?.rows.map((row) => [row.threadId, row]) : old);
    for (const row of rows) {
      if (isSelected) next.set(row.threadId, row);
      else next.delete(row.threadId);
    }
    this.selection.value = next;
  }

  clearSelection(): void {
    this.selection.value = new Map();
  }

  /** Loads the rows around these, unless they are loaded or on their way. */
  show(first: number, end: number): void {
    const { position, limit } = this.wanted;
    const loaded = this.data.peek();
    const last = loaded && !loaded.hasMore ? loaded.total : Number.POSITIVE_INFINITY;
    if (position <= Math.max(0, first - RESERVE) && position + limit >= Math.min(last, end + RESERVE)) return;
    const start = Math.max(0, first - AHEAD);
    this.wanted = { position: start, limit: end + AHEAD - start };
    void this.refresh();
  }

  /** The old rows, with their indexes, that have left the mailbox and that a waiting Undo brings back. */
  private returning(loaded: Row[]): [number, Row][] {
    const id = this.mailboxId;
    return (this.data.peek()?.rows ?? []).flatMap((row, at): [number, Row][] => {
      if (!id || loaded.some(({ threadId }) => threadId === row.threadId)) return [];
      // Without the mailbox, so that the row goes if the server refuses the Undo.
      const emails = row.emails.map(({ mailboxIds: { [id]: _, ...mailboxIds }, ...email }) => ({
        ...email,
        mailboxIds,
      }));
      return emails.some((email) => withPending(email).mailboxIds[id]) ? [[at, { ...row, emails }]] : [];
    });
  }

  protected async load(): Promise<{ data: Slice; state: string }> {
    const { filter, wanted, collapseThreads } = this;
    // A search's total would make the server confirm every match.
    const calculateTotal = this.mailboxId !== undefined;
    const ids = ref(0, "Email/query", "/ids");
    const snippets: Call[] = calculateTotal ? [] : [["SearchSnippet/get", { filter, "#emailIds": ids }]];
    if (wanted.position !== this.data.peek()?.position) this.summaries.clear();
    const { results, threads } = await this.summaries.load<[QueryResponse, unknown, { list: Snippet[] }]>({
      before: [
        ["Email/query", { filter, sort: ORDERS[this.order], collapseThreads, calculateTotal, ...wanted }],
        ["Email/get", { "#ids": ids, properties: ["threadId"] }],
        ...snippets,
      ],
      threads: { "#ids": ref(1, "Email/get", "/list/*/threadId") },
      sample: { sampleSize: SAMPLE_SIZE, "#sampleIncludes": ids },
      extra: this.extraProperties(),
      alone: !collapseThreads && { "#ids": ids },
    });
    const [found, , marked] = results;
    const byId = new Map([...threads.values()].flat().map((email) => [email.id, email]));
    const rows: Row[] = found.ids.flatMap((id) => {
      const email = byId.get(id);
      if (!email) return [];
      const snippet = calculateTotal ? undefined : marked.list.find(({ emailId }) => emailId === id);
      const threadId = collapseThreads ? email.threadId : id;
      return { threadId, email, emails: threads.get(threadId) ?? [], snippet };
    });
    if (this.isUnreadOnly) {
      for (const email of byId.values()) if (isUnread(email)) this.listed.add(email.id);
      for (const id of found.ids) this.listed.add(id);
    }
    const hasMore = !calculateTotal && found.ids.length === wanted.limit;
    const returning = wanted.position === this.data.peek()?.position ? this.returning(rows) : [];
    for (const [at, row] of returning) rows.splice(at, 0, row);
    const total = found.total === undefined ? wanted.position + rows.length : found.total + returning.length;
    return { data: { position: wanted.position, rows, total, hasMore }, state: found.queryState };
  }
}

// Text, so that an equal query keeps its listing.
export const listingKey = computed(() => {
  const found = query.value;
  if (!found || "invalid" in found) return undefined;
  const isGrouped = groupingChoice.value === "conversations";
  return JSON.stringify([found.filter, searchText.value === undefined, order.value, isUnreadOnly.value, isGrouped]);
});

/** The list of the present route. */
export const listing = computed(() => {
  if (!listingKey.value) return undefined;
  const [filter, isMailbox, sort, unreadOnly, isGrouped] = JSON.parse(listingKey.value);
  return new Listing(filter, isMailbox ? filter.inMailbox : undefined, sort, unreadOnly, isGrouped);
});
