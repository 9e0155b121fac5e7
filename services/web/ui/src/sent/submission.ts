import { batch, JmapError, ref, set } from "../jmap/client";
import type { GetResponse } from "../jmap/types";
import { ownMailboxId } from "../mail/mailboxes";
import { t } from "./messages";

export type State = keyof typeof t.states;

/** An EmailSubmission (RFC 8621 section 7), with the server's `deliveryDetails`. */
export interface Submission {
  id: string;
  sendAt: string;
  undoStatus: "pending" | "final" | "canceled";
  deliveryStatus: Record<string, { smtpReply: string }> | null;
  deliveryDetails: Record<string, Details> | null;
}

interface Details {
  state: State;
  nextAttemptAt: string | null;
  remoteHost: string | null;
  heldForReview?: boolean;
}

const PROPERTIES = ["sendAt", "undoStatus", "deliveryStatus", "deliveryDetails"];

/** The email's latest submission that was not canceled. */
export async function findSubmission(emailId: string): Promise<Submission | undefined> {
  const [, { list }] = await batch<[unknown, GetResponse<Submission>]>(
    ["EmailSubmission/query", { filter: { emailIds: [emailId] } }],
    ["EmailSubmission/get", { "#ids": ref(0, "EmailSubmission/query", "/ids"), properties: PROPERTIES }],
  );
  const live = list.filter(({ undoStatus }) => undoStatus !== "canceled");
  return live.toSorted((a, b) => Date.parse(b.sendAt) - Date.parse(a.sendAt))[0];
}

/** Cancels a delayed message and moves it back to Drafts. */
export async function unsend(id: string): Promise<void> {
  const draft = { mailboxIds: { [await ownMailboxId("drafts")]: true }, "keywords/$draft": true };
  try {
    await set("EmailSubmission", {
      update: { [id]: { undoStatus: "canceled" } },
      onSuccessUpdateEmail: { [id]: draft },
    });
  } catch (error) {
    throw error instanceof JmapError && error.failure.type === "cannotUnsend" ? new Error(t.tooLate) : error;
  }
}
