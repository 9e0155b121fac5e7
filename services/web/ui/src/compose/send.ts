// From the Send button to the server's answer.
import { call, isTemporary, session } from "../jmap/client";
import type { Failure } from "../jmap/types";
import { unsend } from "../sent/submission";
import { dateTime } from "../shared/format";
import { errorText, isExpired } from "../shared/http";
import { common } from "../shared/messages";
import { ask, toast } from "../shared/overlays";
import { hasEnded, refreshMe } from "../shared/session";
import { isValid } from "./addresses";
import type { Content, SendRequest, Timing } from "./content";
import { type Draft, type Problem, RETRY_MS } from "./Draft";
import { hasIdentity } from "./identities";
import { compose } from "./index";
import { reasonFor, t } from "./messages";
import { type Outcome, sendRequest, submit } from "./submit";

/** Why the draft cannot be sent as it is. */
export function obstacle({ to, cc, bcc }: Content): string | null {
  const recipients = [...to, ...cc, ...bcc];
  const invalid = recipients.find((address) => !isValid(address));
  if (invalid) return t.invalidAddress(invalid.email);
  return recipients.length ? null : t.noRecipients;
}

function problemOf({ type, description, replies, invalidRecipients }: Failure): Problem {
  const refused = Array.isArray(invalidRecipients) ? invalidRecipients.map((address) => [address, ""]) : [];
  const text = t.notSent(reasonFor(type) ?? description ?? type);
  return { text, replies: { ...Object.fromEntries(refused), ...(replies as object) } };
}

function markOrigin({ origin }: Content, value: true | null): void {
  if (!origin) return;
  const accountId = origin.accountId ?? session().ownId;
  // The mark is a convenience, and an error here could be taken for a failure to send.
  call("Email/set", { accountId, update: { [origin.emailId]: { [`keywords/${origin.keyword}`]: value } } }).catch(
    () => undefined,
  );
}

function announce(content: Content, request: SendRequest, id: string | null): void {
  const { HOLDFOR, HOLDUNTIL } = request.envelope.mailFrom.parameters ?? {};
  const undo = async (submissionId: string): Promise<void> => {
    await unsend(submissionId);
    markOrigin(content, null);
    compose({ kind: "draft", emailId: request.emailId });
  };
  toast({
    text: HOLDUNTIL ? t.scheduled(dateTime(HOLDUNTIL)) : t.sent,
    action: id ? { label: common.undo, run: () => undo(id) } : undefined,
    // The offer ends a little before the server releases the message.
    durationMs: id && HOLDFOR ? Number(HOLDFOR) * 1000 - 500 : undefined,
  });
}

/** Repeats the draft's request until the server answers. The draft cannot be edited meanwhile. */
export async function deliver(draft: Draft, onSent: () => void): Promise<void> {
  const { request } = draft;
  if (!request) return;
  draft.sending.value = "sending";
  let outcome: Outcome | undefined;
  while (!outcome) {
    outcome = isExpired.value ? undefined : await submit(request).catch(() => undefined);
    if (outcome) break;
    draft.sending.value = "unsure";
    await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
  }
  draft.sending.value = "no";
  if ("refusal" in outcome) {
    draft.request = null;
    draft.problem.value = problemOf(outcome.refusal);
    draft.remember();
    return;
  }
  const { id, undoStatus } = outcome.submission;
  onSent();
  markOrigin(draft.content.value, true);
  announce(draft.content.value, request, undoStatus === "pending" ? id : null);
  if (!outcome.isFiled) toast({ text: t.notFiled, durationMs: 15_000 });
}

/** Takes the draft out of the outbox. That is possible until its request exists. */
export function unqueue(draft: Draft): void {
  if (!draft.queued) return;
  draft.queued = null;
  draft.sending.value = "no";
  draft.remember();
}

/** Why the draft's files are not all attached, after another attempt to upload them. */
async function uploadProblem({ uploads }: Draft): Promise<Problem | null> {
  for (const upload of uploads.list.value) if (upload.file && upload.error) uploads.retry(upload);
  await uploads.settled();
  const failed = uploads.list.value;
  if (!failed.length) return null;
  return { text: failed.some(({ error }) => error === common.offline) ? t.filesOffline : t.filesMissing };
}

/** Saves the version that will be sent, and waits in the outbox while that cannot work. Returns what prevents it. */
async function saveFinal(draft: Draft, timing: Timing): Promise<Problem | null> {
  while (draft.queued === timing) {
    const hasWaited = draft.sending.value === "waiting";
    try {
      // The cookie may be another user's by now.
      if (hasWaited && !isExpired.value) await refreshMe();
      if (!isExpired.value && !hasEnded.value) {
        await draft.save("at" in timing ? Math.max(timing.at, Date.now()) : Date.now());
        const isRemoved = hasWaited && !hasIdentity(draft.content.value.identityId);
        if (isRemoved) return { text: t.notSent(t.reasons.forbiddenFrom) };
        return draft.uploads.list.value.length ? { text: t.filesMissing } : null;
      }
    } catch (error) {
      if (!isTemporary(error) && !isExpired.value) {
        return draft.problem.value ?? { text: draft.uploads.list.value.length ? t.filesMissing : errorText(error) };
      }
    }
    if (draft.queued !== timing) break;
    if (!hasWaited) toast({ text: t.queued });
    draft.sending.value = "waiting";
    await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
  }
  return null;
}

/** Puts the draft into the outbox, or continues with one that was restored there. */
export async function send(draft: Draft, timing: Timing, onSent: () => void): Promise<void> {
  if (draft.sending.value !== "no") return;
  draft.problem.value = null;
  draft.sending.value = draft.queued ? "waiting" : "sending";
  draft.queued = timing;
  draft.remember();
  const problem = (await uploadProblem(draft)) ?? (await saveFinal(draft, timing));
  // The user has taken it back, or has logged out.
  if (draft.queued !== timing) return;
  const { emailId } = draft;
  const conflict = draft.conflict.value;
  if (problem || conflict || !emailId) {
    if (problem && draft.sending.value === "waiting") toast({ text: t.leftOutbox, durationMs: 15_000 });
    unqueue(draft);
    draft.problem.value = problem;
    const onSubmit = async (): Promise<void> => {
      draft.conflict.value = null;
      void send(draft, timing, onSent);
    };
    if (!problem && conflict) {
      ask({ title: t.conflictQuestion, body: t.conflicts[conflict], submit: t.sendAnyway, onSubmit });
    }
    return;
  }
  const isOverdue = "at" in timing && timing.at <= Date.now();
  draft.request = sendRequest(emailId, draft.content.value, isOverdue ? { undoSeconds: 0 } : timing);
  draft.queued = null;
  draft.remember();
  await deliver(draft, onSent);
}
