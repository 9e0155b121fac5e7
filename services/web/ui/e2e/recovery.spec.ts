import type { Locator, Page } from "@playwright/test";
import { type Account, deliver, expect, expectAccessible, logIn, Postino, screenshots, test } from "./harness";
import { button, folder, rows } from "./mailbox";

const deleted = (page: Page): Locator => page.locator(".recovery-row");

/** Creates messages in a mailbox, and returns their ids. */
async function fill(server: Postino, account: Account, mailboxId: string, subjects: string[]): Promise<string[]> {
  const from = [{ name: "José Müller", email: "jose@remote.test" }];
  const create = Object.fromEntries(
    subjects.map((subject, at) => [at, { subject, from, mailboxIds: { [mailboxId]: true } }]),
  );
  const { created } = await server.jmap(account, "Email/set", { create });
  return subjects.map((_, at) => created[at].id);
}

test("mail emptied from Trash is restored by keyboard", async ({ page, server, alice }) => {
  for (const subject of ["Contract", "<img src=x onerror=alert(1)>"])
    await deliver(server, alice, { from: "Bob <bob@remote.test>", subject, text: "Hello ".repeat(200) });
  await logIn(page, alice);
  await expect(rows(page)).toHaveCount(2);
  await page.getByLabel("Select all").check();
  await button(page, "Delete").click();
  await folder(page, "Trash").click();
  await button(page, "Empty Trash").click();
  const dialog = page.getByRole("dialog");
  await expect(dialog).toContainText("You can recover deleted messages for up to 14 days.");
  await screenshots(page, "delete-warning");
  await button(dialog, "Delete").click();
  await expect(dialog).toBeHidden();

  await page.getByRole("link", { name: "Recover deleted messages" }).press("Enter");
  await expect(page).toHaveTitle("Recover deleted messages – Postino");
  await expect(deleted(page)).toHaveText([/Bob.*Trash/, /Bob.*Trash/]);
  await page.getByRole("checkbox", { name: "Contract" }).press("Space");
  await expectAccessible(page);
  await screenshots(page, "recovery");
  await page.keyboard.press("Enter");
  await expect(dialog.getByLabel("Restore to")).toBeFocused();
  for (const key of ["ArrowDown", "Tab", "Tab", "Enter"]) await page.keyboard.press(key);
  await expect(page.getByText("1 message restored to Inbox.")).toBeVisible();
  await expect(deleted(page)).toHaveText([/<img src=x onerror=alert\(1\)>/]);
  await expect(page.getByRole("heading", { name: "Recover deleted messages" })).toBeFocused();
  await button(page, "Open folder").click();
  await expect(rows(page)).toHaveText([/Contract/]);

  await server.command(["account", "quota", alice.address, "1KiB"]);
  await page.getByRole("link", { name: "Recover messages" }).click();
  await button(page, "Restore all").click();
  await button(dialog, "Restore").click();
  await expect(page.getByText("There is not enough storage for 1 message.")).toBeVisible();
  await expect(deleted(page)).toHaveCount(1);
});

test("without a recovery period, deleting says that it is permanent", async ({ browser }) => {
  const server = await Postino.start(['recovery.period="0s"']);
  const page = await browser.newPage({ baseURL: server.url });
  try {
    const alice = await server.addAccount();
    const [trash] = (await server.jmap(alice, "Mailbox/query", { filter: { role: "trash" } })).ids;
    await fill(server, alice, trash, ["Old"]);
    await logIn(page, alice, "/#/mailbox/trash");
    await button(page, "Empty Trash").click();
    await expect(page.getByRole("dialog")).toContainText("This cannot be undone.");
    await button(page.getByRole("dialog"), "Delete").click();
    await page.getByRole("link", { name: "Recover deleted messages" }).click();
    await expect(page.getByText("This server does not keep deleted messages.")).toBeVisible();
  } finally {
    await page.close();
    await server.stop();
  }
});

test.describe("on a phone, in Italian", () => {
  test.use({ viewport: { width: 390, height: 800 }, locale: "it-IT" });

  test("searching and restoring reach beyond the first page", async ({ page, server, alice }) => {
    const { id } = (await server.jmap(alice, "Mailbox/set", { create: { m: { name: "Lavoro" } } })).created.m;
    for (const subjects of [["Caffè"], Array.from({ length: 104 }, (_, at) => `Nota ${at} ${"lunga ".repeat(20)}`)])
      await server.jmap(alice, "Email/set", { destroy: await fill(server, alice, id, subjects) });
    await server.jmap(alice, "Mailbox/set", { destroy: [id] });
    await logIn(page, alice);
    await button(page, "Cartelle").click();
    await page.getByRole("link", { name: "Recupera messaggi" }).click();
    await expect(deleted(page)).toHaveCount(100);
    await expect(page.getByText("un massimo di 14 giorni")).toBeVisible();
    expect(await page.getByRole("main").evaluate((main) => main.scrollWidth - main.clientWidth)).toBe(0);
    await screenshots(page, "recovery-italian");
    await button(page, "Mostra altri").click();
    await expect(deleted(page)).toHaveCount(105);

    const text = page.getByLabel("Mittente, oggetto o cartella");
    await text.fill("muller CAFFE");
    await button(page, "Trova").click();
    await expect(deleted(page)).toHaveText([/Caffè/]);
    await text.clear();
    await page.getByLabel("Eliminati").selectOption("Nelle ultime 24 ore");
    await expect(deleted(page)).toHaveCount(100);
    await button(page, "Ripristina tutti").click();
    await button(page, "Ripristina").click();
    await expect(page.getByText("Hai ripristinato 105 messaggi nella cartella Lavoro.")).toBeVisible();
    const { list } = await server.jmap(alice, "Mailbox/get");
    expect(list).toContainEqual(expect.objectContaining({ name: "Lavoro", totalEmails: 105 }));
  });
});
