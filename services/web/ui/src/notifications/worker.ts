// The service worker. It turns push messages into notifications, and handles no other requests.
// A push says only that mail has arrived, so the worker reads sender and subject with the login's cookie.
import type { Email } from "../jmap/types";
import { withoutOverrides } from "../mail/text";

// TypeScript has the types of either pages or workers in one project.
interface Extendable {
  waitUntil(work: Promise<unknown>): void;
}
declare const self: {
  registration: ServiceWorkerRegistration;
  skipWaiting(): void;
  clients: {
    matchAll(options: object): Promise<{ url: string; focus(): Promise<unknown>; postMessage(data: string): void }[]>;
    openWindow(url: string): Promise<unknown>;
  };
  addEventListener(type: "install", listener: () => void): void;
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

const PROPERTIES = ["id", "threadId", "receivedAt", "keywords", "from", "subject"] as const;
type Unread = Pick<Email, (typeof PROPERTIES)[number]>;
/** The most notifications for one push. */
const MOST = 5;
const INBOX = "#/mailbox/inbox";
const t = navigator.language.startsWith("it")
  ? { on: "Le notifiche sono attive", mail: "Nuova posta" }
  : { on: "Notifications are on", mail: "New mail" };

async function request<T>(path: string, body?: object): Promise<T> {
  const headers = { "X-Requested-With": "postino", "Content-Type": "application/json" };
  const post = body && { method: "POST", body: JSON.stringify(body) };
  const response = await fetch(path, { headers, signal: AbortSignal.timeout(8000), ...post });
  if (!response.ok) throw new Error(`${path}: ${response.status}`);
  return response.json();
}

type Call = [method: string, arguments: object];
const USING = ["urn:ietf:params:jmap:core", "urn:ietf:params:jmap:mail"];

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

/** Browsers end a subscription whose pushes show nothing, so each path shows a notification. */
async function onPush(push: Push | undefined): Promise<void> {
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
  const pages = await self.clients.matchAll({ type: "window", includeUncontrolled: true });
  const page = pages.find(({ url }) => new URL(url).pathname === "/");
  page?.postMessage(hash);
  return page ? page.focus() : self.clients.openWindow(`/${hash}`);
}

// One at a time, since each reads and replaces the cache entry.
let queue: Promise<unknown> = Promise.resolve();

self.addEventListener("install", () => self.skipWaiting());
self.addEventListener("push", (event) => {
  queue = queue.catch(() => undefined).then(() => onPush(event.data?.json()));
  event.waitUntil(queue);
});
self.addEventListener("notificationclick", (event) => {
  event.notification.close();
  event.waitUntil(open(event.notification.data));
});
