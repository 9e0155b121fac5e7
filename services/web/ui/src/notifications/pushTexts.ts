// The service worker cannot read the user's language, so a page leaves the translated texts in a cache.

export const PUSH_TEXTS = { on: "Notifications are on", mail: "New mail", reminder: "Reminder" };
export type PushTexts = typeof PUSH_TEXTS & { locale?: string };

const CACHE = "texts";

export async function storeTexts(texts: PushTexts): Promise<void> {
  await (await caches.open(CACHE)).put("/", new Response(JSON.stringify(texts)));
}

export async function storedTexts(): Promise<PushTexts> {
  const stored = await caches
    .match("/", { cacheName: CACHE })
    .then((found) => found?.json())
    .catch(() => undefined);
  return { ...PUSH_TEXTS, ...stored };
}
