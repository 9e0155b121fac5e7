import type { Route } from "@playwright/test";
import {
  type Account,
  deliver,
  expect,
  expectAccessible,
  logIn,
  type Postino,
  screenshots,
  test,
  until,
} from "./harness";
import { button, folder, item, row, rows, search } from "./mailbox";

/** The number of messages in each mailbox that has any, as the server has them. */
async function expectStored(server: Postino, account: Account, expected: Record<string, number>): Promise<void> {
  const stored = async (): Promise<object> => {
    const list: { name: string; totalEmails: number }[] = (await server.jmap(account, "Mailbox/get")).list;
    return Object.fromEntries(list.filter((box) => box.totalEmails).map((box) => [box.name, box.totalEmails]));
  };
  await expect.poll(stored).toEqual(expected);
}

async function fill(server: Postino, account: Account): Promise<void> {
  for (const subject of ["Three", "Two", "One"])
    await deliver(server, account, { from: "Bob <bob@remote.test>", subject, text: "Hello" });
}

test("bulk actions can be undone, and folders managed", async ({ page, server, alice }) => {
  await fill(server, alice);
  await logIn(page, alice);
  await row(page, "One").getByRole("checkbox").click();
  await row(page, "Three")
    .getByRole("checkbox")
    .click({ modifiers: ["Shift"] });
  await row(page, "Two").getByRole("checkbox").click();
  await expect(page.getByText("2 selected")).toBeVisible();
  await expectAccessible(page);
  await screenshots(page, "selection");
  await button(page, "Archive").click();
  await expect(rows(page)).toHaveText([/Two/]);
  await expectStored(server, alice, { INBOX: 1, Archive: 2 });
  await screenshots(page, "undo");
  await button(page, "Undo").click();
  await expect(rows(page)).toHaveCount(3);
  await expectStored(server, alice, { INBOX: 3 });

  // A row stays while the server has its move, but not yet the Undo.
  const held: Route[] = [];
  await page.route("/jmap/api", (route) =>
    route.request().postData()?.includes("mailboxIds/") ? void held.push(route) : route.fallback(),
  );
  await row(page, "Two").getByRole("checkbox").click();
  await button(page, "Archive").click();
  await button(page, "Undo").click();
  await (await until("the move", async () => held.shift())).continue();
  const undo = await until("the Undo", async () => held.shift());
  await row(page, "One").locator(".star[aria-pressed=false]").waitFor();
  const { ids } = await server.jmap(alice, "Email/query", { filter: { subject: "One" } });
  await server.jmap(alice, "Email/set", { update: { [ids[0]]: { "keywords/$flagged": true } } });
  await row(page, "One").locator(".star[aria-pressed=true]").waitFor();
  await expect(rows(page)).toHaveCount(3);
  await undo.continue();
  await page.unrouteAll({ behavior: "wait" });
  await expectStored(server, alice, { INBOX: 3 });

  await button(page, "New folder").click();
  await page.getByRole("textbox", { name: "Name" }).fill("Archive");
  await page.keyboard.press("Enter");
  await expect(page.getByRole("dialog")).toContainText("already exists");
  await page.getByRole("textbox", { name: "Name" }).fill("Work");
  await screenshots(page, "new-folder");
  // The browser repeats the request without the page's knowledge.
  await page.route("/jmap/api", async (route) => {
    if (route.request().postData()?.includes("Mailbox/set")) await route.fetch();
    await route.fallback();
  });
  await page.keyboard.press("Enter");
  await expect(page.getByRole("dialog")).toHaveCount(0);
  await page.unrouteAll({ behavior: "wait" });
  await row(page, "One").getByRole("link").dragTo(folder(page, "Work"));
  await expectStored(server, alice, { INBOX: 2, Work: 1 });
  await folder(page, "Work").hover();
  await button(page, "Actions for Work").click();
  await item(page, "Rename or move").click();
  await page.getByRole("textbox", { name: "Name" }).fill("Projects");
  await page.getByLabel("Inside").selectOption("Archive");
  await button(page, "Save").click();
  await folder(page, "Projects").click();
  await expect(rows(page)).toHaveText([/One/]);
  await button(page, "Actions for Projects").click();
  await expectAccessible(page);
  await item(page, "Delete folder").click();
  await button(page.getByRole("dialog"), "Delete").click();
  await expect(folder(page, "Projects")).toBeHidden();
  await expectStored(server, alice, { INBOX: 2, Trash: 1 });
  await folder(page, "Trash").click();
  await button(page, "Empty Trash").click();
  await expect(page.getByRole("dialog")).toContainText("Delete 1 message?");
  await button(page.getByRole("dialog"), "Delete").click();
  await expectStored(server, alice, { INBOX: 2 });

  await folder(page, "Inbox").click();
  await button(page, "Actions for Inbox").click();
  await item(page, "Mark all as read").click();
  await expect(page).toHaveTitle("Inbox – Postino");
  await page.getByLabel("Select all").check();
  await button(page, "Delete").click();
  await folder(page, "Trash").click();
  await expect(page).toHaveTitle("Trash – Postino");
  await expectStored(server, alice, { Trash: 2 });
  await row(page, "Two").getByRole("link").click();
  await button(page, "Delete from Trash").click();
  await button(page.getByRole("dialog"), "Delete").click();
  await expect(rows(page)).toHaveText([/Three/]);
  await expectStored(server, alice, { Trash: 1 });
});

test("the keyboard does everything, and a failed change is taken back", async ({ page, server, alice }) => {
  const press = async (keys: string): Promise<void> => {
    for (const key of keys.split(" ")) await page.keyboard.press(key);
  };
  await fill(server, alice);
  await logIn(page, alice);
  await expect(rows(page)).toHaveCount(3);
  await press("j s");
  await expect(row(page, "Two").getByRole("link")).toBeFocused();
  await expect(button(row(page, "Two"), "Star")).toHaveAttribute("aria-pressed", "true");
  await press("Enter");
  await expect(page).toHaveTitle(/^\(2\)/);
  await press("U");
  await expect(page).toHaveTitle(/^\(3\)/);
  await press("!");
  await expectStored(server, alice, { INBOX: 2, Junk: 1 });
  await expect(row(page, "Three").getByRole("link")).toBeFocused();
  await press("z");
  await expect(page.getByText("Undone.")).toBeVisible();
  await expect(rows(page)).toHaveCount(3);
  await press("* a I");
  await expect(page).toHaveTitle("Inbox – Postino");
  await press("k v");
  await expectAccessible(page);
  await screenshots(page, "move");
  await page.keyboard.type("tra\n");
  await expectStored(server, alice, { INBOX: 2, Trash: 1 });

  const held: Route[] = [];
  await page.route("/jmap/api", (route) =>
    route.request().postData()?.includes("Email/set") ? held.push(route) : route.fallback(),
  );
  await press("#");
  await expect(rows(page)).toHaveCount(1);
  await expect.poll(() => held.length).toBeGreaterThan(0);
  await held[0]?.fulfill({ status: 503 });
  await expect.poll(() => held.length).toBeGreaterThan(1);
  await expect(rows(page)).toHaveCount(1);
  await held[1]?.fulfill({ status: 403, json: { detail: "Not allowed." } });
  await expect(page.getByText("Not allowed.")).toBeVisible();
  await expect(rows(page)).toHaveCount(2);

  await press("?");
  await expectAccessible(page);
  await screenshots(page, "help");
  await page.getByLabel("Use keyboard shortcuts").uncheck();
  await press("Escape /");
  await expect(page.getByLabel("Search mail")).not.toBeFocused();
  await page.getByRole("link", { name: "Starred" }).click();
  await expect(rows(page)).toHaveText([/Two/]);
});

test("a long list is rendered in part, and selected as a whole", async ({ page, server, alice }) => {
  const total = 1100;
  await server.command(["account", "quota", alice.address, "2MiB"]);
  const [inbox] = (await server.jmap(alice, "Mailbox/query", { filter: { role: "inbox" } })).ids;
  for (let done = 0; done < total; done += 100) {
    const emails = Array.from({ length: 100 }, (_, at) => ({
      mailboxIds: { [inbox]: true },
      subject: `Report ${done + at}.`,
      receivedAt: new Date(Date.UTC(2020, 0, 1, done + at)).toISOString().replace(".000", ""),
    }));
    await server.jmap(alice, "Email/set", { create: Object.fromEntries(emails.map((email, at) => [`e${at}`, email])) });
  }
  // The first call stores the default identities, which is a change of the account.
  await server.jmap(alice, "Identity/get");
  const queries: string[] = [];
  page.on("request", (request) => {
    const url = request.url();
    if (url.endsWith("/jmap/start") || request.postData()?.includes("Email/query")) queries.push(url);
  });
  await logIn(page, alice);
  await expect(rows(page).first()).toContainText("Report 1099.");
  await expect(page.getByText("of 2 MiB used")).toBeVisible();
  expect(queries).toHaveLength(1);
  await rows(page).first().getByRole("link").press("End");
  await expect(row(page, "Report 0.").getByRole("link")).toBeFocused();
  expect(await rows(page).count()).toBeLessThan(40);

  await page.locator(".rows").evaluate((list) => list.scrollTo(0, list.scrollHeight / 2));
  const before = await row(page, "Report 545.").boundingBox();
  await deliver(server, alice, { from: "bob@remote.test", subject: "New" });
  await expect(rows(page).first()).toHaveAttribute("aria-setsize", "1101");
  expect(await row(page, "Report 545.").boundingBox()).toEqual(before);

  await page.getByLabel("Select all").check();
  await screenshots(page, "select-all");
  await button(page, "Select all 1,101").click();
  await button(page, "Archive").click();
  await expectStored(server, alice, { Archive: 1101 });
  await button(page, "Undo").click();
  await expectStored(server, alice, { INBOX: 1101 });
  await expect(rows(page).first()).toContainText("New");

  await search(page, "subject:report");
  await expect(page.getByText("50+")).toBeVisible();
  await rows(page).first().getByRole("link").press("End");
  await expect(row(page, "Report 1045.")).toBeAttached();
});
