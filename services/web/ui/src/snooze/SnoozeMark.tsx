import type { JSX } from "preact";
import type { Filed } from "../mail/emails";
import { isSnoozed } from "../mail/mailboxes";
import { currentMailbox } from "../mail/view";
import { formatTime } from "../shared/format";
import { t } from "./messages";
import { wakeTimes } from "./state";

/** In Snoozed, when a conversation comes back. */
export function SnoozeMark({ emails }: { emails: Filed[] }): JSX.Element | null {
  if (!isSnoozed(currentMailbox.value)) return null;
  const [until] = emails.flatMap(({ id }) => wakeTimes.value.get(id) ?? []).sort();
  if (!until) return null;
  const time = formatTime(until, { month: "short", day: "numeric", hour: "numeric", minute: "2-digit" });
  return <span class="scheduled-mark">{t.until(time)}</span>;
}
