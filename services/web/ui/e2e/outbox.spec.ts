import type { Page } from "@playwright/test";
import { blockRequests, composer, dropResponse, emailsIn, setUndo, write } from "./composer";
import { expect, logIn, screenshots, test, until } from "./harness";
import { button, item } from "./mailbox";

const outbox = (page: Page) => page.locator(".composer.minimised").filter({ hasText: "Outbox" });
const copies = (page: Page) =>
  page.evaluate(() => Object.entries(localStorage).filter(([key]) => key.startsWith("postino.draft")));

test("the outbox sends once, with two tabs, a lost answer and a crash", async ({
  page,
  context,
  server,
  alice,
  bob,
}) => {
  await setUndo(server, alice, 0);
  await logIn(page, alice);
  const other = await context.newPage();
  await other.goto("/");
  await button(other, "Compose").click();
  await button(other, "Discard draft").click();
  await write(page, bob.address, "Tunnel");
  await context.setOffline(true);
  await composer(page)
    .locator("[type=file]")
    .setInputFiles({ name: "a.txt", mimeType: "text/plain", buffer: Buffer.from("first") });
  await button(page, "Send").click();
  await expect(composer(page)).toContainText("attaching files needs a connection");
  await button(page, "Remove a.txt").click();
  await button(page, "Send").click();
  await button(outbox(page), "Continue writing").click();
  await button(page, "Cancel sending").click();
  await button(page, "Send").click();
  await expect(outbox(page)).toBeVisible();
  await screenshots(page, "outbox");
  const queued = await copies(page);
  await expect(other.locator(".composer")).toHaveCount(0);

  await page.close();
  await expect(outbox(other)).toBeVisible();
  const allowSending = await blockRequests(other, "EmailSubmission/set");
  const sent = dropResponse(other, "EmailSubmission/set");
  await context.setOffline(false);
  await sent;
  await other.reload();
  allowSending();
  await expect(other.getByText("Message sent.")).toBeVisible();

  // A crash has lost the browser's later writes. An open page would take the message over before the next load.
  await other.goto("/assets/licences.txt");
  await other.evaluate((entries) => {
    for (const [key, value] of entries) localStorage.setItem(key, value);
  }, queued);
  await other.goto("/");
  await expect(other.locator("dialog")).toContainText("sent or deleted elsewhere");
  await until("the message", async () => (await emailsIn(server, bob, "inbox"))[0]);
  expect((await server.jmap(alice, "EmailSubmission/query")).ids).toHaveLength(1);
});

test("unsent mail waits for its own account, and a logout warns", async ({
  page,
  context,
  server,
  alice,
  bob,
  incidents,
}) => {
  await setUndo(server, alice, 0);
  await logIn(page, alice);
  const allowSaving = await blockRequests(page, '"create":{"draft"');
  await write(page, bob.address, "Private");
  await button(page, "Send").click();
  await expect(outbox(page)).toBeVisible();
  await context.clearCookies();
  allowSaving();
  await expect(page.getByRole("dialog", { name: "Log in" })).toBeVisible();

  await logIn(page, bob);
  await button(page, "Compose").click();
  await expect(composer(page)).toBeVisible();
  expect(await page.content()).not.toContain("Private");
  for (const account of [alice, bob]) expect((await server.jmap(account, "EmailSubmission/query")).ids).toEqual([]);
  await logIn(page, alice);
  await expect(page.getByText("Message sent.")).toBeVisible();
  expect(await emailsIn(server, alice, "sent")).toMatchObject([{ subject: "Private" }]);

  await blockRequests(page, '"create":{"draft"');
  await write(page, bob.address, "Abandoned");
  await button(page, "Send").click();
  await expect(outbox(page)).toBeVisible();
  await page.setViewportSize({ width: 390, height: 844 });
  for (const subject of ["Second", "Third"]) {
    await write(page, bob.address, subject);
    await button(page, "Send").click();
    await expect(outbox(page).getByRole("heading", { name: subject })).toBeVisible();
  }
  expect(await page.locator(".toast", { hasText: "is in the outbox" }).count()).toBeLessThan(2);
  for (const link of await page.locator(".area-link").all()) await link.click({ trial: true });
  await button(page, "Account").click();
  await item(page, "Log out").click();
  await expect(page.getByLabel("Email address")).toHaveValue("");
  expect(incidents.splice(0)).toEqual([expect.stringContaining("still in the outbox")]);
  expect(await copies(page)).toEqual([]);
});
