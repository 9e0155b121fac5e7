// The service worker. It turns push messages into notifications, and serves stored files on the user's own device.
// A push has no text, so the worker reads a subject or an event's title with the login's cookie.
import type { Details } from "../calendar/api";
import type { Email } from "../jmap/types";
import { withoutOverrides } from "../mail/text";
import { MAIL_CACHE, withFallback } from "../offline/caches";
import { PUSH_TEXTS, type PushTexts, storedTexts } from "./pushTexts";
import { isFirst, reminderTag } from "./reminders";

// TypeScript has the types of either pages or workers in one project.
interface Extendable {
  waitUntil(work: Promise<unknown>): void;
}
interface Page {
  url: string;
  focused: boolean;
  focus(): Promise<unknown>;
  postMessage(data: string): void;
}
declare const self: {
  registration: ServiceWorkerRegistration;
  skipWaiting(): void;
  clients: {
    claim(): Promise<void>;
    matchAll(options: object): Promise<Page[]>;
    openWindow(url: string): Promise<unknown>;
  };
  addEventListener(type: "install", listener: () => void): void;
  addEventListener(type: "activate", listener: (event: Extendable) => void): void;
  addEventListener(
    type: "fetch",
    listener: (event: { request: Request; respondWith(response: Promise<Response>): void }) => void,
  ): void;
  addEventListener(type: "push", listener: (event: Extendable & { data: { json(): Push } | null }) => void): void;
  addEventListener(
    type: "notificationclick",
    listener: (event: Extendable & { notification: Notification }) => void,
  ): void;
};
declare const ICON: string;

interface Push {
  "@type": string;
  pushSubscriptionId?: string;
  verificationCode?: string;
}

interface Alert extends Push {
  accountId: string;
  id: string;
  recurrenceId: string | null;
  when: string;
}

const PROPERTIES = ["id", "threadId", "receivedAt", "keywords", "from", "subject"] as const;
type Unread = Pick<Email, (typeof PROPERTIES)[number]>;
/** The most notifications for one push. */
const MOST = 5;
const INBOX = "#/mailbox/inbox";
/** Read again for each push. */
let t: PushTexts = PUSH_TEXTS;

async function request<T>(path: string, body?: object): Promise<T> {
  const headers = { "X-Requested-With": "postino", "Content-Type": "application/json" };
  const post = body && { method: "POST", body: JSON.stringify(body) };
  const response = await fetch(path, { headers, signal: AbortSignal.timeout(8000), ...post });
  if (response.status === 401) await caches.delete(MAIL_CACHE);
  if (!response.ok) throw new Error(`${path}: ${response.status}`);
  return response.json();
}

type Call = [method: string, arguments: object];
const USING = ["urn:ietf:params:jmap:core", "urn:ietf:params:jmap:mail", "urn:postino:params:jmap:calendar"];

/** The result of the last call. */
async function api<T>(...calls: Call[]): Promise<T> {
  const methodCalls = calls.map((call, index) => [...call, String(index)]);
  const { methodResponses } = await request<{ methodResponses: [string, T][] }>("/jmap/api", {
    using: USING,
    methodCalls,
  });
  const [name, result] = methodResponses.at(-1) ?? ["error"];
  if (name === "error" || !result) throw new Error("JMAP refused the request");
  return result;
}

/** The newest unread emails of the inbox, and those that have woken from snooze. */
async function unread(): Promise<Unread[]> {
  const { primaryAccounts } = await request<{ primaryAccounts: Record<string, string> }>("/jmap/session");
  const accountId = primaryAccounts["urn:ietf:params:jmap:mail"];
  const { ids } = await api<{ ids: string[] }>(["Mailbox/query", { accountId, filter: { role: "inbox" } }]);
  const find = async (more: object): Promise<Unread[]> => {
    const filter = { inMailbox: ids[0], notKeyword: "$seen", ...more };
    const found = await api<{ list: Unread[] }>(
      ["Email/query", { accountId, filter, sort: [{ property: "receivedAt", isAscending: false }], limit: 20 }],
      [
        "Email/get",
        { accountId, "#ids": { resultOf: "0", name: "Email/query", path: "/ids" }, properties: PROPERTIES },
      ],
    );
    return found.list;
  };
  const all = (await Promise.all([find({}), find({ hasKeyword: "$new" })])).flat();
  return [...new Map(all.map((email) => [email.id, email])).values()];
}

/** Those that no earlier call has seen. */
async function unseen(emails: Unread[]): Promise<Unread[]> {
  const cache = await caches.open("notified");
  const known: { keys: string[]; latest: string } = (await (await cache.match("/"))?.json()) ?? {
    keys: [],
    latest: "",
  };
  const key = ({ id, keywords }: Unread): string => (keywords.$new ? `${id} woken` : id);
  const latest = [known.latest, ...emails.map(({ receivedAt }) => receivedAt)].sort().at(-1);
  await cache.put("/", new Response(JSON.stringify({ keys: emails.map(key), latest })));
  return emails.filter(
    (email) => !known.keys.includes(key(email)) && (email.keywords.$new || email.receivedAt >= known.latest),
  );
}

function show(title: string, options: NotificationOptions): Promise<void> {
  return self.registration.showNotification(title, { icon: ICON, tag: "postino", data: INBOX, ...options });
}

function announce({ id, threadId, from, subject }: Unread, silent = false): Promise<void> {
  const title = withoutOverrides(from?.[0]?.name || from?.[0]?.email || t.mail);
  return show(title, { body: subject ?? "", tag: id, data: `${INBOX}/${threadId}`, silent });
}

async function pages(): Promise<Page[]> {
  const all = await self.clients.matchAll({ type: "window", includeUncontrolled: true });
  return all.filter(({ url }) => new URL(url).pathname === "/");
}

function describe({ shown: { start }, isAllDay, location }: Details): string {
  const time = new Date(`${start}Z`).toLocaleString(t.locale, {
    dateStyle: "medium",
    timeStyle: isAllDay ? undefined : "short",
    timeZone: "UTC",
  });
  return location ? `${time} · ${location}` : time;
}

async function remind({ accountId, id, recurrenceId, when }: Alert): Promise<void> {
  const tag = reminderTag(id, Date.parse(when));
  const timeZone = Intl.DateTimeFormat().resolvedOptions().timeZone;
  const read = api<{ event: Details }>(["AgendaEvent/read", { accountId, id, recurrenceId, timeZone }]);
  const event = (await read.catch(() => undefined))?.event;
  const shown = (): Promise<Notification[]> => self.registration.getNotifications({ tag });
  // A page with the focus shows the reminder itself.
  const isNew = (await isFirst(tag)) && !(await pages()).some(({ focused }) => focused);
  const stays = isNew || (await shown()).length > 0;
  await show(withoutOverrides(event?.title || t.reminder), {
    body: event ? describe(event) : "",
    tag,
    data: event ? `#/calendar/day/${event.shown.start.slice(0, 10)}` : "#/calendar",
    silent: !isNew,
  });
  if (!stays) for (const notification of await shown()) notification.close();
}

/** Browsers end a subscription whose pushes show nothing, so each path shows a notification. */
async function onPush(push: Push | undefined): Promise<void> {
  t = await storedTexts();
  if (push?.["@type"] === "AgendaAlert") return remind(push as Alert);
  if (push?.["@type"] === "PushVerification") {
    const update = { [push.pushSubscriptionId ?? ""]: { verificationCode: push.verificationCode } };
    await unread().then(unseen, () => undefined);
    await api(["PushSubscription/set", { update }]);
    return show(t.on, { silent: true });
  }
  const all = await unread().catch(() => undefined);
  if (!all) return show(t.mail, {});
  const fresh = (await unseen(all)).slice(0, MOST).reverse();
  for (const email of fresh) await announce(email);
  if (fresh.length === 0) await (all[0] ? announce(all[0], true) : show(t.mail, { silent: true }));
}

async function open(hash: string): Promise<unknown> {
  const [page] = await pages();
  page?.postMessage(hash);
  return page ? page.focus() : self.clients.openWindow(`/${hash}`);
}

// One at a time, since each reads and replaces the cache entry.
let queue: Promise<unknown> = Promise.resolve();

self.addEventListener("install", () => self.skipWaiting());
// Any fetch listener makes each load wait for the worker.
if (location.search === "?offline") {
  self.addEventListener("activate", (event) => event.waitUntil(self.clients.claim()));
  self.addEventListener("fetch", (event) => {
    const response = withFallback(event.request);
    if (response) event.respondWith(response);
  });
}
self.addEventListener("push", (event) => {
  queue = queue.catch(() => undefined).then(() => onPush(event.data?.json()));
  event.waitUntil(queue);
});
self.addEventListener("notificationclick", (event) => {
  event.notification.close();
  event.waitUntil(open(event.notification.data));
});
