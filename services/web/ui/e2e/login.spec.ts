import type { Page } from "@playwright/test";
import { emailsIn, field, write } from "./composer";
import { type Account, deliver, expect, expectAccessible, logIn, screenshots, test } from "./harness";
import { button, item, row } from "./mailbox";
import { openConsole } from "./operator";
import { copies } from "./stored";

async function fillLogin(page: Page, account: Account): Promise<void> {
  await page.getByLabel("Email address").fill(account.address);
  await page.getByLabel("Password").fill(account.password);
  await button(page, "Log in").click();
}

test("the login form refuses a wrong password and takes the right one, and a logout outlasts its tab", async ({
  page,
  context,
  alice,
}) => {
  await page.goto("/");
  await page.getByLabel("Email address").fill(alice.address);
  await page.getByLabel("Password").fill("wrong password");
  await page.getByRole("button", { name: "Log in" }).click();
  await expect(page.getByRole("alert")).toHaveText("The address or the password is wrong.");
  await expectAccessible(page);
  await screenshots(page, "login");
  await page.getByLabel("Password").fill(alice.password);
  await page.keyboard.press("Enter");
  await expect(page.getByLabel("Password")).toBeHidden();
  const expiries = async () =>
    (await context.cookies()).filter(({ name }) => name === "postino").map(({ expires }) => expires);
  expect(await expiries()).toEqual([-1]);

  await button(page, "Account").click();
  await context.setOffline(true);
  await item(page, "Log out").click();
  await expect(page.getByText("Your mail is hidden")).toBeVisible();
  expect(await page.content()).not.toMatch(/Inbox|alice/);
  await screenshots(page, "logout");
  await page.close();
  await context.setOffline(false);
  const next = await context.newPage();
  await next.goto("/");
  await next.getByLabel("Keep me logged in").check();
  expect((await next.request.get("/api/session")).status()).toBe(401);
  await fillLogin(next, alice);
  await expect(button(next, "Account")).toBeVisible();
  expect((await expiries())[0]).toBeGreaterThan(Date.now() / 1000 + 29 * 86_400);
});

test("a logout saves the drafts of other tabs, and empties them", async ({ page, context, server, alice }) => {
  await deliver(server, alice, { from: "bob@remote.test", subject: "Salary" });
  const [other, admin] = [await context.newPage(), await context.newPage()];
  await openConsole(admin, server, alice);
  await expect(admin.getByRole("navigation")).toBeVisible();
  for (const tab of [page, other]) await tab.goto("/");
  await row(other, "Salary").click();
  await button(page, "Account").click();
  await write(other, "bob@remote.test", "Half a thought");
  await item(page, "Log out").click();
  for (const tab of [page, other, admin]) {
    await expect(tab.getByLabel("Email address")).toHaveValue("");
    expect(await tab.content()).not.toMatch(/Salary|Half a thought|alice/);
  }
  expect(await copies(other)).toEqual([]);
  expect(await emailsIn(server, alice, "drafts")).toMatchObject([{ subject: "Half a thought" }]);
});

test("an ended session hides the mail, and keeps the draft for its user", async ({
  page,
  context,
  server,
  alice,
  bob,
}) => {
  await deliver(server, alice, { from: "bob@remote.test", subject: "Salary" });
  await logIn(page, alice);
  await row(page, "Salary").click();
  await write(page, "bob@remote.test", "Saved");
  await page.route("/jmap/api", (route) => route.abort());
  await field(page, "Subject").fill("Half a thought");
  await context.clearCookies();
  await page.unroute("/jmap/api");
  await page.evaluate(() => document.dispatchEvent(new Event("visibilitychange")));
  await expect(page.getByRole("dialog", { name: "Log in" })).toBeVisible();
  await expect(page.getByText("Salary").filter({ visible: true })).toHaveCount(0);
  await expect(field(page, "Subject")).toBeHidden();
  await expect(page).toHaveTitle("Postino");

  const other = await context.newPage();
  await other.goto("/");
  await fillLogin(other, bob);
  await expect(page.getByText("No messages here.")).toBeVisible();
  expect(await page.content()).not.toMatch(/Salary|Half a thought/);
  await button(other, "Account").click();
  await item(other, "Log out").click();
  await expect(other.getByLabel("Password")).toBeVisible();
  await fillLogin(page, alice);
  await expect(field(page, "Subject")).toHaveValue("Half a thought");
});
