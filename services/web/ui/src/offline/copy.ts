// The copy of recent mail: one index, and for each message its content and its frame's document.

import { isUnreachable } from "../actions/retry";
import { randomId } from "../compose/content";
import { PROPERTIES as FOR_REPLIES } from "../compose/prepare";
import { batch, call, isTemporary, ref } from "../jmap/client";
import type { GetResponse, Identity, Thread } from "../jmap/types";
import { getAll } from "../mail/changes";
import { CONTENT_ARGUMENTS, type Content, plainText } from "../mail/content";
import { type Change, chunks, SUMMARY, type Summary } from "../mail/emails";
import { viewUrl } from "../mail/HtmlBody";
import { findRole, type Role, withRole } from "../mail/mailboxes";
import { NEWEST_FIRST } from "../mail/order";
import type { Filter } from "../mail/search";
import { HttpError, isExpired, requestText } from "../shared/http";
import { hasEnded, type Me, me, refreshMe } from "../shared/session";
import { MAIL_CACHE } from "./caches";
import { owner } from "./device";

/** The number of conversations that are kept of each mailbox. */
const CONVERSATIONS: [Role, number][] = [
  ["inbox", 50],
  ["archive", 20],
  ["sent", 20],
  ["drafts", 20],
];
/** The number of starred conversations that are kept, of any age. */
const STARRED = 20;
/** The most emails of one conversation, and the most whose content is kept. */
const SAMPLE_SIZE = 20;
const MAX_CONTENTS = 200;

const LISTED = [...SUMMARY, "cc", "bcc", "size", "sentBy", "inReplyTo"];
const CONTENT = {
  ...CONTENT_ARGUMENTS,
  properties: [...new Set([...CONTENT_ARGUMENTS.properties, ...FOR_REPLIES, "safeHtmlWithImages"])],
  fetchTextBodyValues: true,
};

export interface Index {
  me: Me;
  session: unknown;
  /** The responses to the methods that return all objects of a type. */
  lists: Record<string, object>;
  /** The result of Address/shared for all identities. */
  shared: string[];
  mailboxIds: string[];
  threads: Thread[];
  emails: Summary[];
  /** The arguments that loaded the contents. Another release may need other ones. */
  shape: string;
}

const INDEX = "/offline/index.1";
const CONFIRMED = "/offline/confirmed";
const contentUrl = (id: string): string => `/offline/email/${encodeURIComponent(id)}`;

async function read<T>(url: string): Promise<T | undefined> {
  return (await caches.match(url, { cacheName: MAIL_CACHE }))?.json();
}

export const readIndex = (): Promise<Index | undefined> => read(INDEX);
export const readContent = (id: string): Promise<Content | undefined> => read(contentUrl(id));

async function recentThreads(filter: Filter, limit: number): Promise<Thread[]> {
  const ids = ref(0, "Email/query", "/ids");
  const sample = { sampleSize: SAMPLE_SIZE, "#sampleIncludes": ids };
  const [, , { list }] = await batch<[unknown, unknown, GetResponse<Thread>]>(
    ["Email/query", { filter, sort: NEWEST_FIRST, collapseThreads: true, limit }],
    ["Email/get", { "#ids": ids, properties: ["threadId"] }],
    ["Thread/get", { "#ids": ref(1, "Email/get", "/list/*/threadId"), ...sample }],
  );
  return list;
}

/** Throws without a connection: the copy answers neither the session nor these queries. */
async function loadIndex(user: Me): Promise<Index> {
  const sessionObject = JSON.parse(await requestText("GET", "/jmap/session"));
  const [mailboxes, identities, preferences] = await batch<[object, GetResponse<Identity>, object]>(
    ["Mailbox/get", {}],
    ["Identity/get", {}],
    ["Preferences/get", {}],
  );
  const shared: string[] = [];
  for (const some of chunks(identities.list, 100)) {
    const addresses = some.map(({ email }) => email);
    shared.push(...(await call<{ shared: string[] }>("Address/shared", { addresses })).shared);
  }
  const [mailboxIds, threads] = [[] as string[], new Map<string, Thread>()];
  const add = (found: Thread[]): void => {
    for (const thread of found) if (!threads.has(thread.id)) threads.set(thread.id, thread);
  };
  for (const [role, limit] of CONVERSATIONS) {
    const id = findRole(role)?.id;
    if (!id) continue;
    mailboxIds.push(id);
    add(await recentThreads({ inMailbox: id }, limit));
  }
  add(await recentThreads({ hasKeyword: "$flagged" }, STARRED));
  const all = [...threads.values()].flatMap(({ emailIds }) => emailIds);
  const emails = await getAll<Summary>(all, LISTED);
  return {
    me: user,
    session: sessionObject,
    lists: { "Mailbox/get": mailboxes, "Identity/get": identities, "Preferences/get": preferences },
    shared,
    mailboxIds,
    threads: [...threads.values()],
    emails,
    shape: JSON.stringify(CONTENT),
  };
}

const mayStore = (): boolean => owner() === me.value?.address && !hasEnded.value && !isExpired.value;

/** A response that arrives during or after the erasure must not stay on the disk. */
async function put(cache: Cache, url: string, response: Response): Promise<void> {
  if (mayStore()) await cache.put(url, response);
  if (!mayStore()) await cache.delete(url, { ignoreVary: true });
}

/** Keeps changes that the server has confirmed until the index has them. A failed read must not show them undone. */
export async function keepConfirmed(changes: [string, Change][]): Promise<void> {
  if (!mayStore()) return;
  await put(await caches.open(MAIL_CACHE), `${CONFIRMED}?${randomId()}`, new Response(JSON.stringify(changes)));
}

/** Oldest first. */
export async function readConfirmed(): Promise<Map<string, Change>[]> {
  if (!(await caches.has(MAIL_CACHE))) return [];
  const responses = await (await caches.open(MAIL_CACHE)).matchAll(CONFIRMED, { ignoreSearch: true });
  return Promise.all(responses.map(async (response) => new Map<string, Change>(await response.json())));
}

async function storeContent(cache: Cache, id: string): Promise<void> {
  const [content] = (await call<GetResponse<Content>>("Email/get", { ...CONTENT, ids: [id] })).list;
  if (!content) return;
  if (plainText(content) === undefined) {
    const view = await fetch(viewUrl(id)).catch(() => Promise.reject(new HttpError(0, "")));
    if (isUnreachable(view.status)) throw new HttpError(view.status, "");
    if (!view.ok) return;
    await put(cache, viewUrl(id), view);
  }
  await put(cache, contentUrl(id), new Response(JSON.stringify(content)));
}

/** The newest email of each conversation comes first, then the one before it, and so on. */
function wantedContents({ threads }: Index): string[] {
  const rounds = Array.from({ length: SAMPLE_SIZE }, (_, age) => threads.map(({ emailIds }) => emailIds.at(-1 - age)));
  return rounds.flatMap((ids) => ids.flatMap((id) => id ?? [])).slice(0, MAX_CONTENTS);
}

/** Online, the first move creates its mailbox. Offline it cannot. A refusal must not prevent the copy. */
async function createTargets(): Promise<void> {
  for (const role of ["archive", "junk", "trash"] as const) {
    await withRole(role).catch((error) => {
      if (isTemporary(error)) throw error;
    });
  }
}

export async function updateCopy(): Promise<void> {
  const cache = await caches.open(MAIL_CACHE);
  await refreshMe();
  const user = me.value;
  if (!user || !mayStore()) return;
  const old = await readIndex();
  if (!old) await createTargets();
  const confirmed = await cache.keys(CONFIRMED, { ignoreSearch: true });
  const index = await loadIndex(user);
  const ids = wantedContents(index);
  const wanted = new Set(
    old?.shape === index.shape ? [INDEX, ...ids.map(contentUrl), ...ids.map((id) => viewUrl(id))] : [],
  );
  const kept = new Set<string>();
  for (const key of await cache.keys()) {
    const path = new URL(key.url).pathname;
    if (wanted.has(path)) kept.add(path);
    else if (path !== CONFIRMED) await cache.delete(key);
  }
  await put(cache, INDEX, new Response(JSON.stringify(index)));
  for (const key of confirmed) await cache.delete(key);
  for (const id of ids.filter((id) => !kept.has(contentUrl(id)))) {
    // A message that the server refuses must not hold up the others.
    await storeContent(cache, id).catch((error) => {
      if (isTemporary(error) || error instanceof DOMException) throw error;
    });
  }
}
