// Keeps the labels' counts up to date while they are on the screen.
import { useEffect, useState } from "preact/hooks";
import { batch, ref } from "../jmap/client";
import { onChange } from "../jmap/push";
import type { GetResponse } from "../jmap/types";
import type { Filed } from "../mail/emails";
import { mailboxes } from "../mail/mailboxes";
import { isPainted } from "../mail/paint";
import { isDiscarded, isVisible } from "../mail/view";
import { pause } from "../shared/assets";
import { isOffline } from "../shared/http";
import { countUnread, PAGE, type Unread } from "./count";

/** The least time between two counts. */
const INTERVAL_MS = 2000;

/** Like a label's list, it leaves out Trash and Junk. */
async function find(keywords: string[]): Promise<string[][]> {
  const discarded = mailboxes.value.filter(isDiscarded).map(({ id }) => id);
  const conditions = [
    { notKeyword: "$seen", inMailboxOtherThan: discarded },
    { operator: "OR", conditions: keywords.map((hasKeyword) => ({ hasKeyword })) },
  ];
  const [, { list }] = await batch<[unknown, GetResponse<Filed>]>(
    ["Email/query", { filter: { operator: "AND", conditions }, limit: PAGE }],
    ["Email/get", { "#ids": ref(0, "Email/query", "/ids"), properties: ["keywords"] }],
  );
  return list.map((email) => Object.keys(email.keywords));
}

export function useUnread(keywords: string[]): Map<string, Unread> | undefined {
  const [counts, setCounts] = useState<Map<string, Unread>>();
  const isWanted = keywords.length > 0 && isPainted.value && isVisible.value && !isOffline.value;
  useEffect(() => {
    if (!isWanted) return;
    let [isCurrent, isStale, isRunning] = [true, false, false];
    async function refresh(): Promise<void> {
      isStale = true;
      if (isRunning) return;
      isRunning = true;
      while (isStale && isCurrent) {
        isStale = false;
        const fresh = await countUnread(keywords, find).catch(() => undefined);
        if (fresh && isCurrent) setCounts(fresh);
        await pause(INTERVAL_MS);
      }
      isRunning = false;
    }
    void refresh();
    const stop = onChange("Email", refresh);
    return () => {
      isCurrent = false;
      stop();
    };
  }, [isWanted, keywords.join(" ")]);
  return counts;
}
