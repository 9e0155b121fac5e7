import { Clock, X } from "lucide-preact";
import type { JSX } from "preact";
import { change } from "../mail/changes";
import { displayName } from "../mail/emails";
import { t as mail } from "../mail/messages";
import { currentMailbox, listHref } from "../mail/view";
import { IconButton } from "../shared/Button";
import { toastError } from "../shared/overlays";
import { t } from "./messages";
import { woken } from "./state";

const SHOWN = 3;

/** The inbox is in order of arrival, so conversations that have woken are also listed above it. */
export function Woken(): JSX.Element | null {
  const all = currentMailbox.value?.role === "inbox" ? woken.value : [];
  const threads = [...new Map(all.map((email) => [email.threadId, email])).values()].slice(0, SHOWN);
  if (threads.length === 0) return null;
  function dismiss(threadId: string): void {
    const emails = all.filter((email) => email.threadId === threadId);
    woken.value = all.filter((email) => email.threadId !== threadId);
    change(emails, () => ({ keywords: { $new: false } })).catch(toastError);
  }
  return (
    <section class="woken" aria-label={t.woken}>
      <p class="row">
        <Clock size={14} aria-hidden />
        {t.woken}
      </p>
      {threads.map(({ threadId, from, subject }) => (
        <div key={threadId} class="row">
          <a class="truncate" href={listHref(threadId)} onClick={() => dismiss(threadId)}>
            <bdi>{from?.[0] ? displayName(from[0]) : mail.noSender}</bdi>:{" "}
            <bdi>{subject?.trim() || mail.noSubject}</bdi>
          </a>
          <IconButton icon={X} label={t.dismiss} onClick={() => dismiss(threadId)} />
        </div>
      ))}
    </section>
  );
}
