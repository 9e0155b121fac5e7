// The emails that wait in Snoozed, and those that have come back.
import { computed, signal } from "@preact/signals";
import { batch, call, ref } from "../jmap/client";
import { onChange } from "../jmap/push";
import type { Email, GetResponse } from "../jmap/types";
import { FILED } from "../mail/emails";
import { isSnoozed, mailboxes } from "../mail/mailboxes";
import { NEWEST_FIRST } from "../mail/order";
import { currentMailbox } from "../mail/view";

const PROPERTIES = [...FILED, "threadId", "from", "subject"] as const;
export type WokenEmail = Pick<Email, (typeof PROPERTIES)[number]>;

/** When each email wakes, by id. Loaded while Snoozed is open. */
export const wakeTimes = signal<ReadonlyMap<string, string>>(new Map());
/** The unread emails of the inbox that the server has marked with $new (RFC 9979). */
export const woken = signal<WokenEmail[]>([]);

const hasSnoozed = computed(() => mailboxes.value.some(isSnoozed));
const openId = computed(() => currentMailbox.value?.id);
let round = 0;

async function load(): Promise<void> {
  const [own, mailbox] = [++round, currentMailbox.peek()];
  if (isSnoozed(mailbox)) {
    const { list } = await call<GetResponse<{ id: string; until: string }>>("Snooze/get");
    if (own === round) wakeTimes.value = new Map(list.map(({ id, until }) => [id, until]));
  } else if (mailbox?.role === "inbox" && hasSnoozed.peek()) {
    const filter = { inMailbox: mailbox.id, hasKeyword: "$new", notKeyword: "$seen" };
    const [, { list }] = await batch<[unknown, GetResponse<WokenEmail>]>(
      ["Email/query", { filter, sort: NEWEST_FIRST, limit: 200 }],
      ["Email/get", { "#ids": ref(0, "Email/query", "/ids"), properties: PROPERTIES }],
    );
    if (own === round) woken.value = list;
  }
}

/** Call it once. */
export function followSnoozes(): void {
  const reload = (): void => void load().catch(() => undefined);
  openId.subscribe(reload);
  onChange("Email", reload);
}
