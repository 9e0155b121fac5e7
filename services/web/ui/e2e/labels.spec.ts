import type { Page } from "@playwright/test";
import { emailsIn } from "./composer";
import { type Account, deliver, expect, expectAccessible, logIn, type Postino, screenshots, test } from "./harness";
import { button, folder, item, row, rows, search } from "./mailbox";

const from = "Bob <bob@remote.test>";

/** The id and the keywords of each email, by subject. */
async function stored(server: Postino, account: Account): Promise<Record<string, { id: string; keywords: string[] }>> {
  const { ids } = await server.jmap(account, "Email/query");
  const { list } = await server.jmap(account, "Email/get", { ids, properties: ["subject", "keywords"] });
  const emails: { id: string; subject: string; keywords: object }[] = list;
  return Object.fromEntries(emails.map((it) => [it.subject, { id: it.id, keywords: Object.keys(it.keywords).sort() }]));
}

async function openLabels(page: Page): Promise<void> {
  await button(page, "More actions").click();
  await item(page, "Labels…").click();
}

test("labels are shown, changed, found and added by a filter", async ({ page, server, alice }) => {
  const headers = ["Importance: high", "Disposition-Notification-To: bob@remote.test"];
  await deliver(server, alice, { from, subject: "Budget", text: "The figures", headers });
  await deliver(server, alice, { from, subject: "Lunch", text: "At noon?", headers: ["X-Priority: 5 (Lowest)"] });
  const keywordsOf = async (subject: string) => (await stored(server, alice))[subject]?.keywords;
  await expect.poll(() => emailsIn(server, alice, "inbox")).toHaveLength(2);
  const keywords = { $label1: true, ProjectX: true, $answered: true, $forwarded: true, NonJunk: true };
  await server.jmap(alice, "Email/set", { update: { [(await stored(server, alice)).Budget?.id ?? ""]: { keywords } } });
  await logIn(page, alice);
  await expect(row(page, "Budget").locator(".label-tag")).toHaveText(["Important", "projectx"]);
  for (const name of ["Answered", "Forwarded"]) await expect(rows(page).getByRole("img", { name })).toHaveCount(1);

  await page.getByLabel("Select all").check();
  await openLabels(page);
  const dialog = page.getByRole("dialog");
  await expect(dialog.getByLabel("projectx")).toBeChecked({ indeterminate: true });
  await dialog.getByLabel("projectx").check();
  await dialog.getByLabel("projectx").uncheck();
  await dialog.getByLabel("New label").fill("é".repeat(17));
  await button(dialog, "Apply").click();
  await expect(dialog.getByRole("alert")).toContainText("too long");
  await dialog.getByLabel("New label").fill("Café A/B");
  await screenshots(page, "labels-dialog");
  await button(dialog, "Apply").click();
  await expect.poll(() => keywordsOf("Lunch")).toEqual(["caf=c3=a9_a/b"]);
  expect(await keywordsOf("Budget")).toEqual(["$answered", "$forwarded", "$label1", "caf=c3=a9_a/b", "nonjunk"]);

  const cafe = page.getByRole("list", { name: "Labels" }).getByRole("link", { name: "Café A/B" });
  await expect(cafe.locator(".folder-count")).toHaveText("2");
  await row(page, "Lunch").getByRole("link").click();
  await expect(page.locator(".message-marks")).toContainText("Low importance");
  await openLabels(page);
  await dialog.getByLabel("Café A/B").uncheck();
  // Every object has a property of this name.
  await dialog.getByLabel("New label").fill("Constructor");
  await button(dialog, "Apply").click();
  await expect.poll(() => keywordsOf("Lunch")).toEqual(["$seen", "constructor"]);
  await row(page, "Budget").getByRole("link").click();
  await expect(page.locator(".message-marks > *")).toHaveText([
    "High importance",
    "Important",
    "Café A/B",
    "Answered · Forwarded · Read receipt requested. Web mail sends none.",
  ]);
  await expectAccessible(page);
  await screenshots(page, "labels");

  await page.getByRole("list", { name: "Labels" }).getByRole("link", { name: "Constructor" }).click();
  await expect(rows(page)).toHaveText([/Lunch/]);
  await expect(page.locator("#list-title")).toHaveText("Constructor");
  await expect(cafe).toHaveText("Café A/B");
  await search(page, 'label:"CAFÉ a/b" label:important');
  await expect(rows(page)).toHaveText([/Budget/]);

  await page.goto("/#/settings/filters");
  await button(page, "Add filter").click();
  await dialog.getByLabel("Text", { exact: true }).fill("bob@");
  await dialog.getByLabel("Add label").fill("Über uns");
  await button(dialog, "Save").click();
  await expect.poll(async () => (await server.jmap(alice, "Preferences/get")).list[0].labels).toHaveLength(3);
  await deliver(server, alice, { from, subject: "News" });
  await logIn(page, alice);
  await expect(row(page, "News").locator(".label-tag")).toHaveText(["Über uns"]);
});

test("without conversations, each message has its own row", async ({ page, server, alice }) => {
  await deliver(server, alice, { from, subject: "Plan", text: "First", id: "plan@remote.test" });
  await deliver(server, alice, { from, subject: "Re: Plan", text: "Second", references: ["plan@remote.test"] });
  await logIn(page, alice);
  await expect(rows(page)).toHaveCount(1);
  await page.goto("/#/settings/general");
  await page.getByLabel("Group messages into conversations").uncheck();
  await expect.poll(async () => (await server.jmap(alice, "Preferences/get")).list[0].conversations).toBe(false);
  await folder(page, "Inbox").click();
  await expect(rows(page)).toHaveText([/Second/, /First/]);

  await row(page, "Second").getByRole("link").click();
  await expect(page).toHaveTitle(/^\(1\)/);
  await page.reload();
  await expect(page.getByRole("article")).toHaveText([/Second/]);
  await button(page.locator(".conversation"), "Archive").click();
  await expect(page.getByText("1 message moved to Archive.")).toBeVisible();
  await expect(page.getByRole("article")).toHaveText([/First/]);
  await expect.poll(() => emailsIn(server, alice, "inbox")).toMatchObject([{ subject: "Plan" }]);
  await search(page, "plan");
  await expect(rows(page)).toHaveText([/Second/, /First/]);
});
