import { computed, effect, signal } from "@preact/signals";
import { CloudUpload } from "lucide-preact";
import type { JSX } from "preact";
import { t } from "../mail/messages";
import { isOutbox, OUTBOX_HREF } from "../mail/view";
import { count } from "../shared/format";
import { outbox } from "./outgoing";

/** A message that leaves sooner does not shift the folders. */
const NOTICEABLE_MS = 1000;
const hasMessages = computed(() => outbox.value.length > 0);
const isWaiting = signal(false);

effect(() => {
  isWaiting.value = false;
  if (!hasMessages.value) return undefined;
  const timer = setTimeout(() => {
    isWaiting.value = true;
  }, NOTICEABLE_MS);
  return () => clearTimeout(timer);
});

export function OutboxFolder({ onLeave }: { onLeave?: () => void }): JSX.Element | null {
  if (!isWaiting.value && !isOutbox.value) return null;
  const { length } = outbox.value;
  return (
    <li class={isOutbox.value ? "folder is-current" : "folder"}>
      <a class="row" href={OUTBOX_HREF} aria-current={isOutbox.value ? "page" : undefined} onClick={onLeave}>
        <CloudUpload size={16} aria-hidden />
        <span class="truncate">{t.outbox}</span>
        {length > 0 && (
          <>
            <span class="folder-count" aria-hidden>
              {count(length)}
            </span>
            <span class="visually-hidden">, {t.messages(length)}</span>
          </>
        )}
      </a>
    </li>
  );
}

/** For a page that does not show the folders. */
export function OutboxBanner(): JSX.Element | null {
  if (!isWaiting.value || isOutbox.value) return null;
  return (
    <div class="notice tone-info">
      <a href={OUTBOX_HREF}>
        {t.outbox}, {t.messages(outbox.value.length)}
      </a>
    </div>
  );
}
