// One attempt to send a message of the outbox: its files, its final version, and its submission.

import type { Attempt } from "../actions";
import { requestWithin } from "../actions/request";
import { type Jmap, JmapError } from "../jmap/client";
import { findSubmission } from "../sent/submission";
import { HttpError, isExpired } from "../shared/http";
import { common } from "../shared/messages";
import { type Me, me } from "../shared/session";
import { uploadFile } from "./files";
import { identityOf, knownIdentities } from "./identities";
import { t } from "./messages";
import { type Outgoing, outbox } from "./outgoing";
import { type Accepted, fileAsSent, sendRequest, submit } from "./submit";
import {
  createVersion,
  destroyVersions,
  findConflict,
  forDraft,
  isInSent,
  refreshMailboxes,
  takeLost,
  withVersion,
} from "./versions";

/** A message that SMTP defers for this long returns to its composer, if other messages wait behind it. */
const MAX_DEFERRAL_MS = 300_000;

/** A message, and the function that stores each finished step for the next attempt. */
interface Progress {
  message: Outgoing;
  advance(patch: Partial<Outgoing>): void;
}

/** The cookie may be another user's by now, and a delegate's requests would succeed. */
async function checkUser(attempt: Attempt): Promise<void> {
  const { address } = await requestWithin<Me>(attempt, "GET", "/api/session");
  if (address === me.value?.address) return;
  isExpired.value = true;
  throw new HttpError(401, "unauthenticated");
}

async function attachFiles(progress: Progress): Promise<void> {
  for (const file of progress.message.files) {
    const { content, files, writer } = progress.message;
    // The upload has had its own retries.
    const attached = await uploadFile(file, writer).catch(() => Promise.reject(new Error(t.filesMissing)));
    progress.advance({
      content: { ...content, attachments: [...content.attachments, attached] },
      files: files.slice(1),
    });
  }
}

async function saveFinal(jmap: Jmap, { message, advance }: Progress): Promise<void> {
  const { timing, queuedAt } = message;
  try {
    const version = await createVersion(jmap, message, "at" in timing ? timing.at : queuedAt);
    advance({ ...withVersion(message, version), isFinal: true });
  } catch (error) {
    const { lost, attachments } = takeLost(message.content, error);
    if (!lost.length) throw error;
    advance({ content: { ...message.content, attachments }, files: lost });
    // The queue repeats this a few times, and the next attempt uploads the files again.
    throw new JmapError({ type: "serverFail", description: common.unavailable });
  }
}

/** Returns undefined if the draft has a conflict, about which the user must be asked. */
export async function dispatch(
  stored: Outgoing,
  attempt: Attempt<Outgoing>,
  { isInherited }: { isInherited: boolean },
): Promise<Accepted | undefined> {
  const jmap = forDraft(attempt, stored);
  const progress: Progress = {
    message: stored,
    advance(patch) {
      progress.message = { ...progress.message, ...patch };
      attempt.save(progress.message);
    },
  };
  if (attempt.isRepeat) await checkUser(attempt);
  await refreshMailboxes(attempt);
  let { request } = stored;
  if (!request) {
    await knownIdentities();
    if (identityOf(stored.content.identityId).email !== stored.from) throw new JmapError({ type: "forbiddenFrom" });
    if (!stored.isStale) await attachFiles(progress);
    // A crash can lose the browser's last writes, so an earlier page may have sent it.
    const isSent = isInherited && (await isInSent(jmap, stored.messageId));
    const separated = await findConflict(jmap, progress.message, { isSent });
    if (separated) progress.advance(separated);
    if (progress.message.conflict) return undefined;
    if (stored.isStale) throw new JmapError({ type: "stale" });
    if (!stored.isFinal) await saveFinal(jmap, progress);
    await destroyVersions(jmap, progress.message, progress.message.emailId);
    request = await sendRequest(jmap, progress.message);
    progress.advance({ request, replaced: [] });
  }
  if (stored.isStale) {
    const submission = await findSubmission(request.emailId, jmap);
    if (!submission) throw new JmapError({ type: "stale" });
    return { submission, isFiled: await fileAsSent(jmap, request.emailId) };
  }
  return submit(jmap, request).catch((error) => {
    const reply = error instanceof JmapError && error.verdict === "outage" && error.failure.description;
    if (!reply || !/^4\d\d\b/.test(reply)) throw error;
    const { deferredAt = Date.now() } = stored;
    progress.advance({ deferredAt });
    throw Date.now() - deferredAt > MAX_DEFERRAL_MS && outbox.value.length > 1 ? new Error(reply) : error;
  });
}
