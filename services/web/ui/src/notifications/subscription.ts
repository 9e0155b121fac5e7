// This browser's Web Push subscription, and its PushSubscription on the server (RFC 8620 section 7.2).

import { effect, signal } from "@preact/signals";
import { userZone } from "../calendar/time";
import { sharedId } from "../jmap/accounts";
import { call, session, set } from "../jmap/client";
import type { GetResponse } from "../jmap/types";
import { workerUrl } from "../offline/device";
import { locale } from "../shared/i18n";
import { beforeLogout, me } from "../shared/session";
import { t } from "./messages";
import { storeTexts } from "./pushTexts";

interface Registered {
  id: string;
  deviceClientId: string;
  verificationCode: string | null;
}

/** In localStorage: the address of the account whose notifications are on. */
const OWNER = "postino.notifications";

export const isOn = signal(false);
export const isSupported = (): boolean =>
  "serviceWorker" in navigator && "PushManager" in window && "Notification" in window;

const leaveTexts = (): Promise<void> => storeTexts({ ...t, locale: locale() }).catch(() => undefined);

async function registration(): Promise<ServiceWorkerRegistration> {
  await navigator.serviceWorker.register(workerUrl());
  return navigator.serviceWorker.ready;
}

/** The subscriptions of this login session, and so of this browser. */
const registered = async (): Promise<Registered[]> =>
  (await call<GetResponse<Registered>>("PushSubscription/get")).list;

async function digest(text: string): Promise<string> {
  const hash = await crypto.subtle.digest("SHA-256", new TextEncoder().encode(text));
  return btoa(String.fromCharCode(...new Uint8Array(hash)));
}

/** Subscribes, or renews the subscription. The service worker sends the verification code back. */
async function subscribe(): Promise<void> {
  const { pushManager } = await registration();
  const options = { userVisibleOnly: true, applicationServerKey: session().applicationServerKey };
  const { endpoint: url = "", keys } = (await pushManager.subscribe(options)).toJSON();
  const [deviceClientId, all] = await Promise.all([digest(url), registered()]);
  const own = all.find((other) => other.deviceClientId === deviceClientId && other.verificationCode);
  const wanted = { types: ["InboxDelivery", "AgendaAlert"], timeZone: userZone() };
  await set("PushSubscription", {
    destroy: all.filter((other) => other !== own).map(({ id }) => id),
    // Null is the latest expiry that the server allows.
    ...(own
      ? { update: { [own.id]: { expires: null, ...wanted } } }
      : { create: { s: { deviceClientId, url, keys, ...wanted } } }),
  });
}

/** Ends the browser's subscription, and removes what the worker has shown and stored. */
async function unsubscribe(): Promise<void> {
  localStorage.removeItem(OWNER);
  isOn.value = false;
  const worker = await navigator.serviceWorker.getRegistration();
  for (const notification of (await worker?.getNotifications()) ?? []) notification.close();
  await (await worker?.pushManager.getSubscription())?.unsubscribe();
  await caches.delete("notified");
}

/** False if the user or the browser does not permit notifications. */
export async function turnOn(): Promise<boolean> {
  if ((await Notification.requestPermission()) !== "granted") return false;
  await leaveTexts();
  await subscribe();
  localStorage.setItem(OWNER, me.value?.address ?? "");
  isOn.value = true;
  return true;
}

export async function turnOff(): Promise<void> {
  await set("PushSubscription", { destroy: (await registered()).map(({ id }) => id) });
  await unsubscribe();
}

/** Call it once after login. A subscription ends with its login session, and after 30 days. */
export async function resumeNotifications(): Promise<void> {
  if (!isSupported()) return;
  beforeLogout.add(() => (isOn.value ? unsubscribe().catch(() => undefined) : undefined));
  effect(() => {
    if (isOn.value) void leaveTexts();
  });
  // The worker cannot navigate a page that it does not control.
  navigator.serviceWorker.addEventListener("message", ({ data }) => {
    if (sharedId) location.assign(`/${data}`);
    else location.hash = data;
  });
  navigator.serviceWorker.startMessages();
  try {
    const owner = localStorage.getItem(OWNER);
    if (!owner || !me.value) return;
    if (owner !== me.value.address || Notification.permission !== "granted") return await unsubscribe();
    isOn.value = true;
    if (session().applicationServerKey) await subscribe();
  } catch {
    // The next start tries again.
  }
}
