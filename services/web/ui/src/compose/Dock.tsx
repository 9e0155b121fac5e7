import { effect } from "@preact/signals";
import type { JSX } from "preact";
import { Composer } from "./Composer";
import { anchored, entries, expanded, popOut } from "./drafts";
import { inline } from "./ReplySlot";
import "./back";
import "./compose.css";

export { closeAll, open, recover } from "./drafts";
export { sweepFiles } from "./files";
export { Outbox } from "./Outbox";
export { adoptOldOutbox } from "./send";

/**
 * A reply whose conversation is closed waits in the dock, so that it does not cover the next one. It stays open if
 * the user is writing, as when a colleague moves the message: the next keys would be shortcuts.
 */
function onLeave(hadFocus: boolean): void {
  if (hadFocus && expanded.value) popOut(expanded.value);
  else expanded.value = null;
}

effect(() => {
  const { draft, emailId } = anchored.value ?? {};
  const view = draft && <Composer key={draft.writer} draft={draft} isInline />;
  inline.value = draft && view && emailId ? { emailId, draft, view, onLeave } : null;
});

/** The other open composers, along the bottom of the window. */
export function Dock(): JSX.Element {
  return (
    <div class="dock">
      {entries.value
        .filter(({ draft }) => draft !== anchored.value?.draft)
        .map(({ draft }) => (
          <Composer key={draft.writer} draft={draft} />
        ))}
    </div>
  );
}
