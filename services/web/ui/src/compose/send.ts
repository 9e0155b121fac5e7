// From the Send button to the server's answer.
import { call, isTemporary, session } from "../jmap/client";
import type { Failure } from "../jmap/types";
import { unsend } from "../sent/submission";
import { dateTime } from "../shared/format";
import { errorText, isExpired } from "../shared/http";
import { common } from "../shared/messages";
import { ask, toast } from "../shared/overlays";
import { isValid } from "./addresses";
import type { Content, SendRequest } from "./content";
import { type Draft, type Problem, RETRY_MS } from "./Draft";
import { compose } from "./index";
import { reasonFor, t } from "./messages";
import { type Outcome, sendRequest, submit, type Timing } from "./submit";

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

/** Saves the version that will be sent. Returns its id, or null if the draft shows a problem. */
async function saveFinal(draft: Draft, timing: Timing): Promise<string | null> {
  await draft.uploads.settled();
  try {
    await draft.save("at" in timing ? timing.at : Date.now());
  } catch (error) {
    if (isTemporary(error)) draft.problem.value = { text: t.notSent(errorText(error)) };
    draft.problem.value ??= { text: t.filesMissing };
    return null;
  }
  if (!draft.uploads.list.value.length) return draft.emailId;
  draft.problem.value = { text: t.filesMissing };
  return null;
}

export async function send(draft: Draft, timing: Timing, onSent: () => void): Promise<void> {
  if (draft.sending.value !== "no") return;
  draft.problem.value = null;
  draft.sending.value = "sending";
  const emailId = await saveFinal(draft, timing);
  const conflict = draft.conflict.value;
  if (!emailId || conflict) {
    draft.sending.value = "no";
    const onSubmit = async (): Promise<void> => {
      draft.conflict.value = null;
      void send(draft, timing, onSent);
    };
    if (emailId && conflict) {
      ask({ title: t.conflictQuestion, body: t.conflicts[conflict], submit: t.sendAnyway, onSubmit });
    }
    return;
  }
  draft.request = sendRequest(emailId, draft.content.value, timing);
  draft.remember();
  await deliver(draft, onSent);
}
