// The open composers.
import { computed, signal } from "@preact/signals";
import { isTemporary, session } from "../jmap/client";
import { common } from "../shared/messages";
import { toast, toastError } from "../shared/overlays";
import { hasEnded, onNews } from "../shared/session";
import { isPhone } from "../shared/theme";
import type { Snapshot, Timing } from "./content";
import { Draft, RETRY_MS } from "./Draft";
import { knownIdentities } from "./identities";
import type { ComposeRequest } from "./index";
import { claim, localCopies, readCopy, unsentCopies } from "./local";
import { confirmLoss, LOGOUT_WAIT_MS } from "./logout";
import { t } from "./messages";
import { earlierReply, prepare } from "./prepare";
import { slots } from "./ReplySlot";
import { deliver, send } from "./send";

interface Entry {
  draft: Draft;
  release: () => void;
  /** Gets the focus back. */
  opener: Element | null;
}

export const entries = signal<Entry[]>([]);
/** The others are minimised. */
export const expanded = signal<Draft | null>(null);

/** The email below which each reply or forward is shown, unless the user has moved it to the dock. */
const anchors = signal(new Map<Draft, string>());

/** The expanded draft, if its email is on the screen. */
export const anchored = computed(() => {
  const draft = expanded.value;
  const emailId = draft && anchors.value.get(draft);
  return draft && emailId && !isPhone.value && slots.value.includes(emailId) ? { draft, emailId } : null;
});

export function popOut(draft: Draft): void {
  anchors.value = new Map([...anchors.value].filter(([other]) => other !== draft));
}

/** Counts the requests to focus the expanded composer. */
export const focusRequests = signal(0);

const entryOf = (messageId: string): Entry | undefined =>
  entries.value.find(({ draft }) => draft.messageId === messageId);

/** Opens the browser's copy of this draft if there is one, since it is newer. Null if another tab has the draft. */
async function add(messageId: string, fromServer?: Snapshot): Promise<Draft | null> {
  const release = await claim(messageId);
  if (!release) return null;
  const copy = readCopy(messageId, session().ownId);
  const snapshot = copy ?? fromServer;
  if (!snapshot) {
    release();
    return null;
  }
  const draft = new Draft(snapshot, copy ? "browser" : "server");
  const entry = { draft, release, opener: document.activeElement };
  draft.onRenamed = async () => {
    entry.release();
    entry.release = (await claim(draft.messageId)) ?? entry.release;
  };
  entries.value = [...entries.value, entry];
  draft.sending.subscribe((state) => {
    if (state === "waiting" && expanded.value === draft) expanded.value = null;
  });
  if (draft.request) void deliver(draft, () => remove(draft));
  else if (draft.queued) void sendDraft(draft, draft.queued);
  return draft;
}

function remove(draft: Draft): void {
  const entry = entryOf(draft.messageId);
  const hasFocus = document.activeElement === document.body || document.activeElement?.closest(".composer");
  draft.end();
  entry?.release();
  entries.value = entries.value.filter((other) => other !== entry);
  if (expanded.value === draft) expanded.value = null;
  popOut(draft);
  // An inline reply replaces the button that opened it.
  const opener = entry?.opener?.isConnected ? entry.opener : entry && document.querySelector(".thread");
  if (!expanded.value && hasFocus && opener instanceof HTMLElement) opener.focus();
}

/** The unsent reply to this message that a composer or the server has. */
async function unsentReply(emailId: string): Promise<Draft | string | undefined> {
  const { messageId, draftId } = await earlierReply(emailId);
  const answers = (draft: Draft): boolean => draft.content.value.inReplyTo?.[0] === messageId;
  const drafts = messageId ? entries.value.map(({ draft }) => draft).filter(answers) : [];
  return drafts.length ? drafts.find((draft) => draft.sending.value === "no") : draftId;
}

function show(draft: Draft, anchor: string | undefined): void {
  if (anchor) anchors.value = new Map(anchors.value).set(draft, anchor);
  expanded.value = draft;
  focusRequests.value++;
}

export async function open(request: ComposeRequest, below?: string): Promise<void> {
  const anchor = request.kind === "new" || request.kind === "draft" ? below : request.emailId;
  const earlier =
    request.kind !== "new" && request.kind.startsWith("reply") ? await unsentReply(request.emailId) : null;
  if (earlier) {
    toast({ text: t.replyReopened });
    return earlier instanceof Draft ? show(earlier, anchor) : open({ kind: "draft", emailId: earlier }, anchor);
  }
  const isOpen = ({ draft }: Entry): boolean => request.kind === "draft" && draft.emailId === request.emailId;
  let draft = entries.value.find(isOpen)?.draft ?? null;
  if (!draft) {
    const snapshot = await prepare(request);
    draft = entryOf(snapshot.messageId)?.draft ?? (await add(snapshot.messageId, snapshot));
  }
  draft ??= entries.value.find(isOpen)?.draft ?? null;
  if (draft) show(draft, anchor);
  else toast({ text: t.inOtherTab });
}

/** Opens the drafts that a closed tab has left in the browser. */
export async function recover(messageIds = localCopies()): Promise<void> {
  await knownIdentities();
  for (const messageId of messageIds.filter((id) => !entryOf(id))) {
    const draft = await add(messageId);
    if (!draft || draft.request || draft.queued) continue;
    expanded.value ??= draft;
    toast({ text: t.recovered });
  }
}

// Takes over the outbox of a tab that has closed.
setInterval(() => {
  const unsent = navigator.locks && !hasEnded.value ? unsentCopies() : [];
  if (unsent.length) recover(unsent).catch(() => undefined);
}, RETRY_MS);

/** Saves and closes. A draft that the server does not have yet stays, minimised. */
export async function close(draft: Draft): Promise<void> {
  if (expanded.value === draft) expanded.value = null;
  if (draft.sending.value !== "no") return;
  try {
    await draft.uploads.settled();
    await draft.save();
  } catch (error) {
    if (isTemporary(error)) toast({ text: t.staysOpen });
    else expanded.value = draft;
    return;
  }
  // The user has opened it again, and may have changed it.
  if (expanded.value === draft || draft.sending.value !== "no") return;
  if (draft.uploads.list.value.length) {
    draft.problem.value = { text: t.filesMissing };
    expanded.value = draft;
    return;
  }
  remove(draft);
  const conflict = draft.conflict.value;
  if (conflict) toast({ text: t.conflicts[conflict], durationMs: 15_000 });
  else if (draft.exists) toast({ text: t.draftSaved });
}

export async function discard(draft: Draft): Promise<void> {
  const { exists, messageId } = draft;
  try {
    await draft.destroy();
  } catch (error) {
    toastError(error);
    return;
  }
  remove(draft);
  if (!exists) return;
  const [content, conflict] = [draft.content.value, draft.conflict.value];
  const restore = async (): Promise<void> => {
    expanded.value = await add(messageId, { messageId, emailId: null, content, missing: [], request: null, conflict });
    expanded.value?.edit({});
  };
  // The attachments were destroyed with the draft.
  toast({ text: t.discarded, action: content.attachments.length ? undefined : { label: common.undo, run: restore } });
}

export function sendDraft(draft: Draft, timing: Timing): Promise<void> {
  return send(draft, timing, () => remove(draft));
}

onNews("loggingOut", () => Promise.allSettled(entries.value.map(({ draft }) => draft.save())));

/** Saves what can be saved before a logout. */
export async function closeAll(): Promise<void> {
  const drafts = entries.value.map(({ draft }) => draft);
  const timeout = new Promise((resolve) => setTimeout(resolve, LOGOUT_WAIT_MS));
  await Promise.race([Promise.allSettled(drafts.map((draft) => draft.save())), timeout]);
  const isUnsaved = (draft: Draft): boolean => !["idle", "saved"].includes(draft.saving.value) || draft.isAtRisk;
  // A message may have been sent meanwhile.
  const left = drafts.filter(({ messageId }) => entryOf(messageId));
  if (left.some(isUnsaved)) confirmLoss(left.some((draft) => draft.sending.value !== "no"));
  drafts.forEach(remove);
}

addEventListener("beforeunload", (event) => {
  if (!hasEnded.value && entries.value.some(({ draft }) => draft.isAtRisk)) event.preventDefault();
});
