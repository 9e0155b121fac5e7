// What an action in one part of web mail means for another.
import { emailsIn, write } from "./composer";
import { compose, deliver, expect, expectAccessible, logIn, screenshots, test } from "./harness";
import { button, folder, item, row, rows, search } from "./mailbox";

test("deleting a scheduled message cancels it", async ({ page, server, alice, bob }) => {
  const states = async (): Promise<string[]> =>
    (await server.jmap(alice, "EmailSubmission/get")).list.map((it: { undoStatus: string }) => it.undoStatus).sort();
  const notice = page.getByText("1 scheduled message will not be sent.");
  await logIn(page, alice);
  for (const subject of ["One", "Two"]) {
    await write(page, bob.address, subject);
    await button(page, "Send later").click();
    await button(page, "Schedule").click();
    await expect(page.locator(".composer")).toHaveCount(0);
  }
  await folder(page, "Sent").click();
  await expect(rows(page)).toHaveText([/Scheduled/, /Scheduled/]);
  await screenshots(page, "scheduled-list");
  await row(page, "One").getByRole("checkbox").click();
  await button(page, "Delete").click();
  await expect(notice).toBeVisible();
  expect(await states()).toEqual(["canceled", "pending"]);
  await page.keyboard.press("z");
  await expect
    .poll(() => emailsIn(server, alice, "drafts"))
    .toMatchObject([{ subject: "One", keywords: { $draft: true } }]);
  // The toast closes itself after 10 s, so it may be gone already.
  await button(notice.locator(".."), "Close").evaluateAll((buttons: HTMLElement[]) => buttons[0]?.click());
  await expect(notice).toHaveCount(0);

  // Another client moves the second one to Trash.
  const [{ id }] = await emailsIn(server, alice, "sent");
  const [trash] = (await server.jmap(alice, "Mailbox/query", { filter: { role: "trash" } })).ids;
  await server.jmap(alice, "Email/set", { update: { [id]: { mailboxIds: { [trash]: true } } } });
  await folder(page, "Trash").click();
  await button(page, "Empty Trash").click();
  await button(page.getByRole("dialog"), "Delete").click();
  await expect(notice).toBeVisible();
  expect(await states()).toEqual(["canceled", "canceled"]);
  await expect(rows(page)).toHaveCount(0);
});

test("a filter follows the rename of its folder's parent", async ({ page, server, alice }) => {
  await server.jmap(alice, "Mailbox/set", { create: { a: { name: "Work" }, b: { name: "Bills", parentId: "#a" } } });
  await logIn(page, alice, "/#/settings/filters");
  const save = async (): Promise<void> => {
    await button(page, "Save").click();
    await expect(page.getByRole("dialog")).toBeHidden();
  };
  await button(page, "Add script").click();
  await page.getByLabel("Name", { exact: true }).fill("mine");
  await page.getByLabel("Script", { exact: true }).fill('require "fileinto"; if false { fileinto "Work"; }');
  await save();
  await button(page, "Add filter").click();
  await page.getByLabel("Name", { exact: true }).fill("Orders");
  await page.getByLabel("Text", { exact: true }).fill("shop.test");
  await page.getByLabel("Move to", { exact: true }).selectOption("Work/Bills");
  await save();
  await folder(page, "Work").hover();
  await button(page, "Actions for Work").click();
  await item(page, "Rename or move").click();
  await page.getByRole("textbox", { name: "Name" }).fill("Job");
  await save();
  await expect(page.getByText("Your script “mine” still names “Work”.")).toBeVisible();
  await expect(page.getByText("Move to Job/Bills")).toBeVisible();
  await deliver(server, alice, { from: "orders@shop.test", subject: "Order" });
  await expect.poll(() => emailsIn(server, alice, "Bills")).toHaveLength(1);
});

test("search operators, flowed text, a reply draft and the vacation banner", async ({ page, server, alice }) => {
  const message = [
    "From: bob@remote.test",
    `To: ${alice.address}`,
    "Subject: Lunch on Friday",
    "Message-ID: <lunch@remote.test>",
    "Content-Type: multipart/mixed; boundary=b",
    "\r\n--b\r\nContent-Type: text/plain; format=flowed\r\n\r\nShall we \r\nmeet?",
    "--b\r\nContent-Type: text/calendar\r\n\r\nBEGIN:VCALENDAR\r\n--b--\r\n",
  ];
  await server.deliver({ from: "bob@remote.test", to: [alice.address] }, message.join("\r\n"));
  await server.jmap(alice, "VacationResponse/set", { update: { singleton: { isEnabled: true, textBody: "Away" } } });
  await logIn(page, alice);
  await search(page, "category:social");
  await expect(page.getByRole("alert")).toContainText("“category:” is not supported");
  await search(page, "to:me -from:me label:inbox newer_than:1d subject:(friday lunch)");
  await rows(page).getByRole("link").click();
  await expect(page.locator(".text-block")).toHaveJSProperty("textContent", "Shall we meet?\n");
  await expect(page.getByRole("link", { name: "invite.ics" })).toBeVisible();
  await expect(page.getByText("Your vacation reply is on.")).toBeVisible();
  await expectAccessible(page);
  await screenshots(page, "vacation-banner");
  await page.getByRole("link", { name: "Change or turn off" }).click();
  await expect(page.getByLabel("Send a vacation reply")).toBeChecked();

  const drafts =
    (await server.jmap(alice, "Mailbox/get")).list.find((it: { role: string }) => it.role === "drafts") ??
    (await server.jmap(alice, "Mailbox/set", { create: { m: { name: "Drafts", role: "drafts" } } })).created.m;
  const reply = { subject: "Re: Lunch on Friday", inReplyTo: ["lunch@remote.test"], references: ["lunch@remote.test"] };
  const draft = { ...reply, mailboxIds: { [drafts.id]: true }, keywords: { $draft: true } };
  await server.jmap(alice, "Email/set", { create: { draft } });
  await folder(page, "Drafts").click();
  await expect(row(page, "Re: Lunch").getByRole("img", { name: "2 messages" })).toBeVisible();
  await rows(page).getByRole("link").click();
  await expect(page.locator(".composer")).toContainText("Re: Lunch on Friday");
});

test("images load by themselves only from a verified sender", async ({ page, server, alice }) => {
  const imageSenders = ["news@shop.test", "bob@remote.test"];
  await server.jmap(alice, "Preferences/set", { update: { singleton: { imageSenders } } });
  await page.route("https://images.test/*", (route) => route.fulfill({ status: 204 }));
  const html = '<img src="https://images.test/a.png" alt="">';
  for (const from of imageSenders) {
    // Mail from this address goes through the sender check.
    await server.deliver(
      { from, to: [alice.address], source: "127.0.0.2" },
      compose({ from, subject: `By ${from}`, html }),
    );
  }
  await logIn(page, alice);
  await row(page, "By bob").getByRole("link").click();
  await expect(button(page, "Load images")).toBeVisible();
  await expect(button(page, "Always for this sender")).toBeHidden();
  await row(page, "By news").getByRole("link").click();
  await expect(page.locator("iframe")).toHaveAttribute("src", /images=1/);
});
