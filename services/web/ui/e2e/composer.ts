// Locators of the composer, and what the server has of a message.
import type { Locator, Page } from "@playwright/test";
import { type Account, expect, type Postino } from "./harness";
import { button } from "./mailbox";

export const composer = (page: Page): Locator => page.locator(".composer.expanded");
export const field = (page: Page, name: string): Locator => composer(page).getByLabel(name, { exact: true });
export const status = (page: Page): Locator => composer(page).getByRole("status");
/** The link that appears while messages wait. */
export const outbox = (page: Page): Locator => page.getByRole("link", { name: /^Outbox/ });

/** Opens a composer and fills it in. */
export async function write(page: Page, to: string, subject: string, text = "Hello"): Promise<void> {
  await button(page, "Compose").click();
  await expect(field(page, "To")).toBeFocused();
  await page.keyboard.type(`${to},`);
  await field(page, "Subject").fill(subject);
  await field(page, "Message").focus();
  await page.keyboard.type(text);
}

export function setUndo(server: Postino, account: Account, undoSeconds: number): Promise<unknown> {
  return server.jmap(account, "Preferences/set", { update: { singleton: { undoSeconds } } });
}

/** The emails in the mailbox with this role or name, with their bodies as `text` and `html`. */
// biome-ignore lint/suspicious/noExplicitAny: tests assert on the shape of the result
export async function emailsIn(server: Postino, account: Account, mailbox: string): Promise<any[]> {
  const { list: mailboxes } = await server.jmap(account, "Mailbox/get");
  const found = mailboxes.find(({ role, name }: Record<string, string>) => role === mailbox || name === mailbox);
  if (!found) return [];
  const { ids } = await server.jmap(account, "Email/query", { filter: { inMailbox: found.id } });
  const { list } = await server.jmap(account, "Email/get", { ids, fetchAllBodyValues: true });
  for (const email of list) {
    email.text = email.bodyValues[email.textBody[0]?.partId]?.value;
    email.html = email.bodyValues[email.htmlBody[0]?.partId]?.value;
  }
  return list;
}

/** Aborts requests that contain the text, until the returned function is called. A later route comes first. */
export async function blockRequests(page: Page, text: string): Promise<() => void> {
  let isBlocked = true;
  await page.route("/jmap/api", (route) =>
    isBlocked && route.request().postData()?.includes(text) ? route.abort() : route.fallback(),
  );
  return () => {
    isBlocked = false;
  };
}

/** Lets the server carry out the next request that contains the text, and drops its response. */
export function dropResponse(page: Page, text: string): Promise<void> {
  return new Promise((dropped) => {
    let isDone = false;
    void page.route("/jmap/api", async (route) => {
      if (isDone || !route.request().postData()?.includes(text)) return route.fallback();
      isDone = true;
      await route.fetch();
      await route.abort();
      dropped();
    });
  });
}
