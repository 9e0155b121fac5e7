// Locators of web mail.
import type { Locator, Page } from "@playwright/test";
import { type Account, expect, logIn } from "./harness";

export const rows = (page: Page): Locator => page.locator(".list-row:not(.is-placeholder)");
export const row = (page: Page, text: string): Locator => rows(page).filter({ hasText: text });
export const button = (within: Page | Locator, name: string): Locator =>
  within.getByRole("button", { name, exact: true });
export const item = (page: Page, name: string): Locator => page.getByRole("menuitem", { name, exact: true });

export function folder(page: Page, name: string): Locator {
  return page.getByRole("navigation", { name: "Folders" }).getByTitle(name, { exact: true });
}

export async function search(page: Page, text: string): Promise<void> {
  await page.getByLabel("Search mail").fill(text);
  await page.keyboard.press("Enter");
}

export const SETTINGS = "/#/settings/general";

export async function markAsOwn(page: Page, account: Account): Promise<void> {
  await logIn(page, account, SETTINGS);
  await page.getByLabel("This is my own device").check();
  await expect(page.getByText("Recent mail is available offline.")).toBeVisible();
}
