// Takes a submission back, also one whose request has no answer.
import type { Attempt } from "../actions";
import { ifUnknown, type Jmap, within } from "../jmap/client";
import { cancelSubmission, findSubmission, moveTo } from "../sent/submission";
import type { SendRequest } from "./content";
import { knownIdentities } from "./identities";
import { t } from "./messages";
import type { Outgoing } from "./outgoing";
import { fileAsSent } from "./submit";
import { createVersion, destroyVersions, refreshMailboxes, withVersion } from "./versions";

export type Submitted = Outgoing & { request: SendRequest };

/** False if the email has left. */
async function cancelKnown(jmap: Jmap, emailId: string): Promise<boolean> {
  const submission = await findSubmission(emailId, jmap);
  return !submission || cancelSubmission(submission.id, jmap);
}

/** Returns false if the message has left. Otherwise it is in Drafts, and no late request can send it. */
export async function withdraw(stored: Submitted, attempt: Attempt<Submitted>): Promise<boolean> {
  const jmap = within(attempt);
  const { emailId, identityId, envelope } = stored.request;
  const given = { creationId: "send", submission: { emailId, identityId, envelope } };
  const answer = await jmap
    .call<{ undoStatus: string }>("EmailSubmission/withdraw", given)
    .catch(ifUnknown("method", () => undefined));
  await refreshMailboxes(attempt);
  let message = stored;
  let isCanceled = answer ? answer.undoStatus === "canceled" : await cancelKnown(jmap, emailId);
  const isGone = isCanceled && !(await moveTo("drafts", message.emailId ?? emailId, jmap));
  // A restored server may have forgotten both the email and its submission.
  if (isGone) throw new Error(t.gone);
  if (isCanceled && !answer) {
    // A process of 0.4.0 refuses a late request only if its email is gone.
    await knownIdentities();
    message = withVersion(message, await createVersion(jmap, message, message.queuedAt));
    attempt.save(message);
    await destroyVersions(jmap, message, message.emailId);
    isCanceled = await cancelKnown(jmap, emailId);
  }
  const isFiled = message.isConfirmed && message.emailId === emailId;
  if (!isCanceled && !isFiled) await fileAsSent(jmap, message.emailId ?? emailId);
  return isCanceled;
}
