// Sends a saved draft, at most once.
import { callWithImplicit, inOwn, isTemporary, JmapError, set } from "../jmap/client";
import type { Failure, SetResponse } from "../jmap/types";
import { ownMailboxId } from "../mail/mailboxes";
import { findSubmission, type Submission } from "../sent/submission";
import { distinct } from "./addresses";
import type { Content, SendRequest, Timing } from "./content";
import { identityOf } from "./identities";
import { utcDate } from "./localTime";
import { t } from "./messages";

export function sendRequest(emailId: string, content: Content, timing: Timing): SendRequest {
  const identity = identityOf(content.identityId);
  const hold = "at" in timing ? { HOLDUNTIL: utcDate(timing.at) } : { HOLDFOR: String(timing.undoSeconds) };
  const rcptTo = distinct([...content.to, ...content.cc, ...content.bcc]).map(({ email }) => ({ email }));
  const mailFrom = { email: identity.email, parameters: hold.HOLDFOR === "0" ? null : hold };
  return { startedAt: Date.now(), emailId, identityId: identity.id, envelope: { mailFrom, rcptTo } };
}

/** The server recognises a repeated request for a day. */
const REPEAT_MS = 20 * 3600_000;

export type Outcome = { submission: Pick<Submission, "id" | "undoStatus">; isFiled: boolean } | { refusal: Failure };

const MOVE_DELAYS_MS = [0, 500, 2000];

/** Moves a sent message out of Drafts. Returns whether that worked. */
async function file(emailId: string, patch: object): Promise<boolean> {
  for (const delay of MOVE_DELAYS_MS) {
    await new Promise((resolve) => setTimeout(resolve, delay));
    try {
      await set("Email", inOwn({ update: { [emailId]: patch } }));
      return true;
    } catch (error) {
      if (error instanceof JmapError && error.failure.type === "notFound") return true;
    }
  }
  return false;
}

/** Throws if it is unknown whether the message was sent. The same request must then be made again. */
export async function submit({ startedAt, ...send }: SendRequest): Promise<Outcome> {
  const filed = { mailboxIds: { [await ownMailboxId("sent")]: true }, "keywords/$draft": null };
  let refusal: Failure = { type: "expired", description: t.notSentInTime };
  if (Date.now() - startedAt < REPEAT_MS) {
    try {
      const given = { create: { send }, onSuccessUpdateEmail: { "#send": filed } };
      const [{ created, notCreated }, moved] = await callWithImplicit<SetResponse<Submission>>(
        "EmailSubmission/set",
        given,
      );
      if (created?.send) {
        const isMoved = moved && !moved.notUpdated?.[send.emailId];
        return { submission: created.send, isFiled: isMoved || (await file(send.emailId, filed)) };
      }
      throw new JmapError(notCreated?.send ?? { type: "serverFail" });
    } catch (error) {
      if (isTemporary(error) || !(error instanceof JmapError)) throw error;
      refusal = error.failure;
    }
  }
  // A refusal of this attempt says nothing about an earlier one.
  const submission = await findSubmission(send.emailId);
  if (!submission) return { refusal };
  return { submission, isFiled: await file(send.emailId, filed) };
}
