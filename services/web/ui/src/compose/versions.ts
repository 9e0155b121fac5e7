// A draft's versions on the server. An Email cannot change, so a save creates one and destroys its earlier ones.
import type { Attempt, Lane } from "../actions";
import { sharedId } from "../jmap/accounts";
import { inOwn, type Jmap, JmapError, ref, within } from "../jmap/client";
import type { Address, Email, GetResponse, SetResponse } from "../jmap/types";
import { loadMailboxes, ownMailboxId } from "../mail/mailboxes";
import { isValid, toSaved } from "./addresses";
import { type Attachment, type Content, newMessageId, type Snapshot, type Versioned, versionIds } from "./content";
import { withImageParts } from "./dataImages";
import { forgetUpload } from "./files";
import { exportHtml, htmlToText } from "./html";
import { identityOf } from "./identities";
import { utcDate } from "./localTime";

/** A random value that identifies a composer's versions, also one whose creation was never answered. */
export const WRITER = "header:X-Draft-Writer:asText";

export const laneOf = ({ writer }: { writer: string }): Lane => `local-${writer}`;

/** The writes for one draft share a sequence, whichever lane runs them. So a late save cannot leave a stray version. */
export const forDraft = (attempt: Attempt, draft: Versioned): Jmap => within({ ...attempt, lane: laneOf(draft) });

/** An outage may end with a restore, which changes the ids of all mailboxes. */
export async function refreshMailboxes(attempt: Attempt): Promise<void> {
  if (attempt.isRepeat && !sharedId) await loadMailboxes(within(attempt));
}

/** With this browser's offset from UTC. */
function localDate(ms: number): string {
  const offset = -new Date(ms).getTimezoneOffset();
  const digits = [Math.abs(offset) / 60, Math.abs(offset) % 60].map((n) => String(Math.floor(n)).padStart(2, "0"));
  return utcDate(ms + offset * 60_000).replace("Z", (offset < 0 ? "-" : "+") + digits.join(":"));
}

const oneLine = (text: string): string => text.replace(/\p{Cc}+/gu, " ");

/** The server refuses a file of a type that is not valid, or that has parts, such as a saved web page. */
const fileType = (type: string): string =>
  /^(?!multipart\/)[\w.+-]{1,127}\/[\w.+-]{1,127}$/i.test(type) ? type : "application/octet-stream";

function addresses(list: Address[]): Address[] | null {
  return list.length
    ? list.map(toSaved).map(({ name, email }) => ({ name: name ? oneLine(name) : null, email }))
    : null;
}

function bodyOf({ format, body, attachments }: Content): { parts: object; attached: Attachment[] } {
  const rich = format === "html" ? exportHtml(body, new Set(attachments.map(({ cid }) => cid))) : undefined;
  const attached = attachments.filter(({ cid }) => !cid || rich?.cids.has(cid));
  const parts = {
    bodyValues: { text: { value: rich ? htmlToText(body) : body }, ...(rich && { html: { value: rich.html } }) },
    textBody: [{ partId: "text", type: "text/plain" }],
    ...(rich && { htmlBody: [{ partId: "html", type: "text/html" }] }),
    attachments: attached.map(({ blobId, name, type, charset, method, cid }) => {
      const disposition = cid ? "inline" : "attachment";
      return {
        blobId,
        name: oneLine(name),
        type: fileType(type) + (method ? `; method=${method}` : ""),
        charset,
        ...(cid && { cid }),
        disposition,
      };
    }),
  };
  return { parts, attached };
}

export interface Version {
  emailId: string;
  /** The blob of each attachment in this version, by its key. Other blobs may expire or be destroyed. */
  blobs: Map<string, string>;
}

export async function createVersion(
  { call, set }: Jmap,
  { messageId, writer, content }: Snapshot,
  date: number,
): Promise<Version> {
  const identity = identityOf(content.identityId);
  const { parts, attached } = bodyOf(await withImageParts(content, identity.email));
  const draft = {
    mailboxIds: { [await ownMailboxId("drafts")]: true },
    keywords: { $draft: true, $seen: true },
    messageId: [messageId],
    [WRITER]: writer,
    inReplyTo: content.inReplyTo,
    references: content.references,
    from: addresses([identity].filter(isValid)),
    replyTo: addresses(identity.replyTo?.filter(isValid) ?? []),
    to: addresses(content.to),
    cc: addresses(content.cc),
    bcc: addresses(content.bcc),
    subject: oneLine(content.subject),
    sentAt: localDate(date),
    ...parts,
  };
  const emailId = (await set("Email", inOwn({ create: { draft } }))).created?.draft?.id;
  if (!emailId) throw new JmapError({ type: "serverFail" });
  const blobs = new Map<string, string>();
  if (attached.length) {
    const { list } = await call<GetResponse<Email>>(
      "Email/get",
      inOwn({ ids: [emailId], properties: ["attachments"] }),
    );
    const stored = list[0]?.attachments ?? [];
    const files = stored.filter(({ cid }) => !cid);
    for (const { key, cid } of attached) {
      const blobId = (cid ? stored.find((part) => part.cid === cid) : files.shift())?.blobId;
      if (blobId) blobs.set(key, blobId);
    }
  }
  return { emailId, blobs };
}

/** The draft with a new version. Store it before the earlier versions and their blobs are destroyed. */
export function withVersion<T extends Snapshot>(draft: T, { emailId, blobs }: Version): T {
  const attachments = draft.content.attachments.map((file) => ({
    ...file,
    blobId: blobs.get(file.key) ?? file.blobId,
  }));
  const content = { ...draft.content, attachments };
  return { ...draft, content, emailId, replaced: versionIds(draft), isOutsideDrafts: false };
}

/** Separates the attachments whose blobs an error of `createVersion` reports as lost. They need a new upload. */
export function takeLost({ attachments }: Content, error: unknown): Record<"lost" | "attachments", Attachment[]> {
  const blobIds = error instanceof JmapError ? [error.failure.notFound].flat() : [];
  const lost = attachments.filter(({ blobId }) => blobIds.includes(blobId));
  for (const { key } of lost) forgetUpload(key);
  return { lost, attachments: attachments.filter((file) => !lost.includes(file)) };
}

interface Versions {
  /** Those that this composer opened or wrote. A version that was sent is no longer a draft, and is not listed. */
  own: string[];
  /** Whether Drafts has a version that this composer neither opened nor wrote. */
  hasForeign: boolean;
  /** Whether the composer's last version was sent, deleted or replaced. */
  isGone: boolean;
}

async function findVersions({ batch }: Jmap, snapshot: Versioned): Promise<Versions> {
  const { messageId, emailId, writer } = snapshot;
  const known = versionIds(snapshot);
  const drafts = await ownMailboxId("drafts");
  const properties = ["messageId", "keywords", "mailboxIds", WRITER];
  type Found = GetResponse<Email & { [WRITER]: string | null }>;
  const [, found, named] = await batch<[unknown, Found, Found]>(
    ["Email/query", inOwn({ filter: { inMailbox: drafts, header: ["Message-ID", messageId] }, limit: 100 })],
    ["Email/get", inOwn({ "#ids": ref(0, "Email/query", "/ids"), properties })],
    ["Email/get", inOwn({ ids: known, properties })],
  );
  const related = [...found.list.filter((email) => email.messageId?.[0] === messageId), ...named.list];
  const all = related.filter(({ keywords }) => keywords.$draft);
  const own = all.filter((email) => known.includes(email.id) || email[WRITER] === writer);
  const last = own.find(({ id }) => id === emailId);
  return {
    own: [...new Set(own.map(({ id }) => id))],
    hasForeign: own.length < all.length,
    isGone: emailId !== null && !(last && (snapshot.isOutsideDrafts || last.mailboxIds[drafts])),
  };
}

/** If another client has changed, sent or deleted the draft: the changes that make this one a new message. */
export async function findConflict(
  jmap: Jmap,
  snapshot: Snapshot,
  { isSent } = { isSent: false },
): Promise<Required<Pick<Snapshot, "conflict" | "messageId" | "emailId" | "replaced">> | undefined> {
  const { own, hasForeign, isGone } = await findVersions(jmap, snapshot);
  if (!hasForeign && !isGone && !isSent) return undefined;
  const messageId = newMessageId(identityOf(snapshot.content.identityId).email);
  return { conflict: hasForeign ? "changed" : "gone", messageId, emailId: null, replaced: own };
}

export async function isInSent({ call }: Jmap, messageId: string): Promise<boolean> {
  const filter = { inMailbox: await ownMailboxId("sent"), header: ["Message-ID", messageId] };
  return (await call<{ ids: string[] }>("Email/query", inOwn({ filter, limit: 1 }))).ids.length > 0;
}

/** Destroys this composer's versions, except `keep`. */
export async function destroyVersions(jmap: Jmap, snapshot: Versioned, keep: string | null): Promise<void> {
  const destroy = (await findVersions(jmap, snapshot)).own.filter((id) => id !== keep);
  if (!destroy.length) return;
  const { notDestroyed } = await jmap.call<SetResponse>("Email/set", inOwn({ destroy }));
  const failure = Object.values(notDestroyed ?? {}).find(({ type }) => type !== "notFound");
  if (failure) throw new JmapError(failure);
}
