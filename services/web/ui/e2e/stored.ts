// The drafts and actions that a page has stored.
import { xchacha20poly1305 } from "@noble/ciphers/chacha.js";
import { managedNonce } from "@noble/ciphers/utils.js";
import type { Page } from "@playwright/test";

/** Their keys and values in localStorage. */
export const copies = (page: Page): Promise<[string, string][]> =>
  page.evaluate(() => Object.entries(localStorage).filter(([key]) => /^postino\.(?:draft|action) /.test(key)));

/** The sealed ones that contain this text. */
export async function sealedWith(page: Page, text: string): Promise<[string, string][]> {
  const sealed = (await copies(page)).filter(([, value]) => value.startsWith("sealed:"));
  const secret = await page.evaluate(async () => {
    const response = (await caches.match("/secret")) ?? new Response();
    return [...new Uint8Array(await response.arrayBuffer())];
  });
  return sealed.filter(([, value]) => {
    const bytes = Uint8Array.from(Buffer.from(value.slice("sealed:".length), "base64"));
    return Buffer.from(managedNonce(xchacha20poly1305)(Uint8Array.from(secret)).decrypt(bytes)).includes(text);
  });
}
