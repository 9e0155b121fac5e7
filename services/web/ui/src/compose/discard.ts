import { effect } from "@preact/signals";
import { defineAction } from "../actions";
import { sharedId } from "../jmap/accounts";
import { inOwn } from "../jmap/client";
import { hiddenDrafts } from "../mail/emails";
import { findRole } from "../mail/mailboxes";
import { common } from "../shared/messages";
import { toast, toastError } from "../shared/overlays";
import { filesOf, newMessageId, newSnapshot, type Versioned, versionIds } from "./content";
import type { Draft } from "./Draft";
import { remove, restore } from "./drafts";
import { dropFiles } from "./files";
import { t } from "./messages";
import { DISCARD, departing } from "./outgoing";
import { destroyVersions, forDraft } from "./versions";

const discards = defineAction<Versioned>(DISCARD, {
  lane: "sends",
  isAlwaysStored: true,
  async run(draft, attempt) {
    const jmap = forDraft(attempt, draft);
    // After this write, the server refuses a save that is still on its way.
    await jmap.call("Email/set", inOwn({}));
    await destroyVersions(jmap, draft, null);
  },
  failed: (_, error) => toastError(error),
});

export function discard(draft: Draft): void {
  const snapshot = draft.snapshot();
  const { messageId, emailId, writer, replaced, content, conflict } = snapshot;
  if (draft.mayBeOnServer) discards.add({ messageId, emailId, writer, replaced });
  remove(draft);
  const files = filesOf(snapshot);
  dropFiles(files);
  if (!draft.exists) return;
  const run = () => restore({ ...newSnapshot(newMessageId(messageId), content), conflict });
  // The attachments are destroyed with the draft.
  toast({ text: t.discarded, action: files.length ? undefined : { label: common.undo, run } });
}

/** The list needs this long to load the result of an action. */
const LINGER_MS = 1000;

// Drafts does not list a draft that the user has sent or discarded.
effect(() => {
  const ids = sharedId ? [] : departing.value.flatMap(({ data }) => versionIds(data));
  const drafts = ids.length > 0 && findRole("drafts")?.id;
  if (!drafts) return undefined;
  const changes = new Map(ids.map((id) => [id, { mailboxIds: { [drafts]: false } }]));
  hiddenDrafts.value = [...hiddenDrafts.peek(), changes];
  const show = (): void => {
    hiddenDrafts.value = hiddenDrafts.value.filter((other) => other !== changes);
  };
  return () => void setTimeout(show, LINGER_MS);
});
