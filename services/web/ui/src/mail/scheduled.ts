// Messages whose submission is pending (RFC 8621 section 7).

import { signal } from "@preact/signals";
import { sharedId } from "../jmap/accounts";
import { direct, type Jmap, JmapError, ref } from "../jmap/client";
import type { GetResponse, SetResponse } from "../jmap/types";
import { toast } from "../shared/overlays";
import { t } from "./messages";

interface Pending {
  id: string;
  emailId: string;
  sendAt: string;
  deliveryDetails?: Record<string, { state: string }> | null;
}

const PROPERTIES = ["emailId", "sendAt", "deliveryDetails"];

const RETRY_MS = 30_000;

/** The ids of the emails that wait to be sent. */
export const scheduled = signal<ReadonlySet<string>>(new Set());

export async function findPending({ batch }: Jmap): Promise<Pending[]> {
  const [, { list }] = await batch<[unknown, GetResponse<Pending>]>(
    ["EmailSubmission/query", { filter: { undoStatus: "pending" } }],
    ["EmailSubmission/get", { "#ids": ref(0, "EmailSubmission/query", "/ids"), properties: PROPERTIES }],
  );
  return list;
}

/** A quarantined message stays pending after its time. */
function waitsForItsTime({ deliveryDetails }: Pending): boolean {
  return !deliveryDetails || Object.values(deliveryDetails).some(({ state }) => state === "scheduled");
}

let timer: ReturnType<typeof setTimeout> | undefined;
let round = 0;

export async function refreshScheduled(): Promise<void> {
  // Submissions name emails of the user's own account.
  if (sharedId) return;
  const own = ++round;
  clearTimeout(timer);
  const list = (await findPending(direct).catch(() => undefined))?.filter(waitsForItsTime);
  if (own !== round) return;
  if (list) scheduled.value = new Set(list.map(({ emailId }) => emailId));
  // The release of a message sends no push. An overdue one is polled less and less often.
  const delays = list?.map(({ sendAt }) => Math.abs(Date.parse(sendAt) - Date.now()) + 1000) ?? [RETRY_MS];
  if (delays.length > 0) timer = setTimeout(refreshScheduled, Math.min(...delays));
}

/** Cancels the pending submissions of these emails, marks them as drafts, and tells the user. */
export async function cancelSending(emailIds: string[], jmap: Jmap): Promise<void> {
  const wanted = new Set(emailIds);
  // `scheduled` may lack what another client has just submitted.
  const found = wanted.size > 0 ? (await findPending(jmap)).filter(({ emailId }) => wanted.has(emailId)) : [];
  if (found.length === 0) return;
  const each = (patch: object): object => Object.fromEntries(found.map(({ id }) => [id, patch]));
  const { notUpdated } = await jmap.call<SetResponse>("EmailSubmission/set", {
    update: each({ undoStatus: "canceled" }),
    onSuccessUpdateEmail: each({ "keywords/$draft": true }),
  });
  void refreshScheduled();
  const canceled = [...new Set(found.filter(({ id }) => !notUpdated?.[id]).map(({ emailId }) => emailId))];
  if (canceled.length > 0) toast({ text: t.sendingCanceled(canceled.length), durationMs: 10_000 });
  const failures = Object.values(notUpdated ?? {});
  const refusal = failures.find(({ type }) => type !== "cannotUnsend");
  if (refusal) throw new JmapError(refusal);
  if (failures.length > 0) toast({ text: t.alreadySent(failures.length), durationMs: 10_000 });
}
