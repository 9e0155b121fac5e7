// Steps that the tests of the console share.
import type { Locator, Page } from "@playwright/test";
import { type Account, expect, expectAccessible, logIn, type Postino, screenshots } from "./harness";

export async function openConsole(page: Page, server: Postino, account: Account, fragment = ""): Promise<void> {
  await server.command(["admin", "grant", account.address, "--global"]);
  await logIn(page, account, `/admin${fragment}`);
}

export async function go(page: Page, name: string): Promise<void> {
  await page.getByRole("navigation").getByRole("link", { name, exact: true }).click();
  await expect(page.getByRole("heading", { level: 1 })).toHaveText(name);
}

export function row(page: Page, text: string): Locator {
  return page.getByRole("row").filter({ hasText: text });
}

export async function act(page: Page, name: string, action: string): Promise<void> {
  await page.getByRole("button", { name: `Actions for ${name}`, exact: true }).click();
  await page.getByRole("menuitem", { name: action }).click();
}

export async function fill(page: Page, values: Record<string, string>, submit: string): Promise<void> {
  const dialog = page.getByRole("dialog");
  for (const [label, value] of Object.entries(values)) await dialog.getByLabel(label, { exact: true }).fill(value);
  await dialog.getByRole("button", { name: submit, exact: true }).click();
  await expect(dialog).toBeHidden();
}

export async function inspect(page: Page, name: string): Promise<void> {
  await expectAccessible(page);
  await screenshots(page, `console-${name}`);
}
