import type { Page } from "@playwright/test";
import { composer, emailsIn, field, setUndo, status, write } from "./composer";
import { deliver, expect, expectAccessible, logIn, png, screenshots, test, until } from "./harness";
import { button, folder, item, row } from "./mailbox";

/** Opens the draft in a page that shares no locks or storage with other pages, like another device. */
async function openElsewhere(page: Page, subject: string): Promise<Page> {
  const other = await page.context().newPage();
  await other.addInitScript(`if (top === self) {
    Object.defineProperty(navigator, "locks", { value: undefined });
    Object.defineProperty(window, "localStorage", { value: sessionStorage });
  }`);
  await other.goto("/");
  await folder(other, "Drafts").click();
  await row(other, subject).click();
  await expect(field(other, "Subject")).toHaveValue(subject);
  return other;
}

test("a draft that two devices change becomes two drafts", async ({ page, server, alice, bob }) => {
  await logIn(page, alice);
  await write(page, bob.address, "Shared");
  await expect(status(page)).toHaveText("Saved");
  const other = await openElsewhere(page, "Shared");
  await field(other, "Subject").fill("Theirs");
  await expect(status(other)).toHaveText("Saved");
  await field(page, "Subject").fill("Ours");
  await expect(composer(page)).toContainText("changed elsewhere");
  await expect(status(page)).toHaveText("Saved");
  await screenshots(page, "conflict");
  const drafts = await emailsIn(server, alice, "drafts");
  expect(drafts.map(({ subject }) => subject).sort()).toEqual(["Ours", "Theirs"]);
  expect(drafts[0].messageId).not.toEqual(drafts[1].messageId);
  await button(page, "Discard draft").click();
  await expect(page.getByText("Draft discarded.")).toBeVisible();
  await expect.poll(() => emailsIn(server, alice, "drafts")).toMatchObject([{ subject: "Theirs" }]);
});

test("a draft that was sent elsewhere is sent again only on request", async ({ page, server, alice, bob }) => {
  await setUndo(server, alice, 0);
  await logIn(page, alice);
  await write(page, bob.address, "Shared");
  await expect(status(page)).toHaveText("Saved");
  const other = await openElsewhere(page, "Shared");
  await button(other, "Send").click();
  await expect(other.getByText("Message sent.")).toBeVisible();
  await button(page, "Send").click();
  await expect(page.locator("dialog")).toContainText("sent or deleted elsewhere");
  expect((await server.jmap(alice, "EmailSubmission/query")).ids).toHaveLength(1);
  await button(page, "Send anyway").click();
  await expect(page.getByText("Message sent.")).toBeVisible();
  const sent = await emailsIn(server, alice, "sent");
  expect(new Set(sent.map(({ messageId }) => messageId[0])).size).toBe(2);
  expect(await emailsIn(server, alice, "drafts")).toEqual([]);
});

test("keys after r are text, and Reply reopens the draft", async ({ page, server, alice, bob }) => {
  await deliver(server, alice, { from: bob.address, subject: "Question", text: "Well?" });
  await logIn(page, alice);
  await row(page, "Question").click();
  await expect(page.getByRole("article")).toContainText("Well?");
  const { promise: held, resolve: resume } = Promise.withResolvers<void>();
  await page.route("/jmap/api", (route) => held.then(() => route.fallback()));
  await page.keyboard.type("rsee #1\nyes");
  resume();
  await expect(status(page)).toHaveText("Saved");
  await page.keyboard.type("!");
  await page.keyboard.press("Escape");
  await expect(page.getByText("Draft saved.")).toBeVisible();
  expect((await emailsIn(server, alice, "drafts"))[0].text).toMatch(/^see #1\nyes!\n/);
  expect(await emailsIn(server, alice, "inbox")).toHaveLength(1);
  await button(page, "Reply").first().click();
  await expect(field(page, "Message")).toContainText("yes!");
});

test("a forward stays readable, and can carry the original", async ({ page, server, alice, bob }) => {
  await setUndo(server, alice, 0);
  const html = `<style>.hero{background:#000 url(http://track.test/i)}</style><div style="display:none">Preheader</div>
    <p class="hero" style="color:#fff">Sale</p><p style="background:#000;color:#ff0">Today</p>`;
  await deliver(server, alice, { from: "news@remote.test", subject: "Offers", html });
  await logIn(page, alice);
  await row(page, "Offers").click();
  await button(page, "Forward").first().click();
  await field(page, "To").fill(bob.address);
  await expect(composer(page)).toContainText("remote images");
  await expectAccessible(page);
  await screenshots(page, "forward");
  await button(page, "Attach the original").click();
  await button(page, "Send").click();
  await expect(page.locator(".composer")).toHaveCount(0);
  const inline = await until("the forward", async () => (await emailsIn(server, bob, "inbox"))[0]);
  expect(inline.html).toMatch(/Sale.*rgb\(255, 255, 0\).*Today/s);
  // The white text has the background of its class.
  expect(inline.html).toMatch(/<p style="color: rgb\(255, 255, 255\); background-color: rgb\(0, 0, 0\);">Sale/);
  expect(inline.html).not.toMatch(/Preheader|track\.test/);
  const [{ size }] = await emailsIn(server, alice, "inbox");
  const attachments = [{ name: "Offers.eml", type: "message/rfc822", size }];
  expect(inline).toMatchObject({ attachments });

  await page.locator(".message-actions").first().getByRole("button").last().click();
  await item(page, "Forward as attachment").click();
  await expect(composer(page).getByRole("link", { name: "Offers.eml" })).toBeVisible();
  await field(page, "To").fill(bob.address);
  await button(page, "Save and close").click();
  await expect(page.getByText("Draft saved.")).toBeVisible();
  expect(await emailsIn(server, alice, "drafts")).toMatchObject([{ subject: "Fwd: Offers", attachments }]);
});

test("a busy server and a failed move to Sent are retried", async ({ page, server, alice, bob }) => {
  await setUndo(server, alice, 0);
  await logIn(page, alice);
  let isBusy = true;
  await page.route("/jmap/api", async (route) => {
    const postData = route.request().postDataJSON();
    const [[, given, id]] = postData.methodCalls;
    if (isBusy && given.create?.draft) {
      isBusy = false;
      const json = { type: "urn:ietf:params:jmap:error:limit", limit: "maxConcurrentRequests" };
      return route.fulfill({ status: 400, json });
    }
    if (!given.onSuccessUpdateEmail) return route.fallback();
    given.onSuccessUpdateEmail = undefined;
    const json = await (await route.fetch({ postData })).json();
    json.methodResponses.push([
      "Email/set",
      { notUpdated: { [given.create.send.emailId]: { type: "serverFail" } } },
      id,
    ]);
    return route.fulfill({ json });
  });
  await write(page, bob.address, "Moved");
  await expect(status(page)).toHaveText("Saved");
  await button(page, "Send").click();
  await expect(page.getByText("Message sent.")).toBeVisible();
  expect(await emailsIn(server, alice, "drafts")).toEqual([]);
  expect(await emailsIn(server, alice, "sent")).toHaveLength(1);
});

test("a mailto link fills a draft, and Back on a phone saves it", async ({ page, server, alice, bob }) => {
  const link = "mailto:a+b@remote.test?CC=c@remote.test&amp;subject=1+1%20%3D%202&amp;body=One%0D%0ATwo";
  await deliver(server, alice, { from: bob.address, subject: "Link", html: `<a href="${link}">Write</a>` });
  await page.setViewportSize({ width: 390, height: 800 });
  await logIn(page, alice);
  await row(page, "Link").click();
  await page.frameLocator("iframe").getByText("Write").click();
  await expect(field(page, "Message")).toBeFocused();
  await field(page, "Message").evaluate((editor) => {
    const clipboardData = new DataTransfer();
    clipboardData.setData("text/plain", "\tindented\n");
    editor.dispatchEvent(new ClipboardEvent("paste", { bubbles: true, cancelable: true, clipboardData }));
  });
  const url = page.url();
  await page.evaluate(() => history.back());
  await expect(page.getByText("Draft saved.")).toBeVisible();
  expect(page.url()).toBe(url);
  expect(await emailsIn(server, alice, "drafts")).toMatchObject([
    {
      to: [{ email: "a+b@remote.test" }],
      cc: [{ email: "c@remote.test" }],
      subject: "1+1 = 2",
      text: "    indented\nOne\nTwo",
    },
  ]);
});

/** Sends a message in Sent as an attachment. */
async function forwardSent(page: Page, subject: string, to: string): Promise<void> {
  await folder(page, "Sent").click();
  await row(page, subject).click();
  await page.locator(".message-actions").first().getByRole("button").last().click();
  await item(page, "Forward as attachment").click();
  await field(page, "To").fill(to);
  await button(page, "Send").click();
}

test("a sent message that is forwarded as an attachment loses its Bcc", async ({ page, server, alice, bob }) => {
  await setUndo(server, alice, 0);
  const { list } = await server.jmap(alice, "Mailbox/get");
  const sent = {
    mailboxIds: { [list.find(({ role }: { role: string }) => role === "sent").id]: true },
    from: [{ email: alice.address }],
    bcc: Array.from({ length: 8 }, (_, number) => ({ email: `hidden${number}@remote.test` })),
    subject: "Plans",
    textBody: [{ partId: "1", type: "text/plain" }],
    bodyValues: { 1: { value: "Bcc: stays in the body" } },
  };
  await server.jmap(alice, "Email/set", { create: { sent } });
  await logIn(page, alice);
  await forwardSent(page, "Plans", bob.address);
  const forward = await until("the forward", async () => (await emailsIn(server, bob, "inbox"))[0]);
  const { blobId } = forward.attachments[0];
  const given = { blobIds: [blobId], properties: ["headers", "subject", "preview"] };
  const attached = (await server.jmap(bob, "Email/parse", given)).parsed[blobId];
  expect(attached).toMatchObject({ subject: "Plans", preview: "Bcc: stays in the body" });
  expect(JSON.stringify(attached.headers)).not.toContain("hidden");
});

test("X-Draft-Writer is in neither a sent message nor its attached copy", async ({ page, server, alice, bob }) => {
  await setUndo(server, alice, 0);
  await logIn(page, alice);
  await write(page, bob.address, "Plans");
  await button(page, "Send").click();
  await expect(page.getByText("Message sent.")).toBeVisible();
  await forwardSent(page, "Plans", bob.address);
  const forward = await until("the forward", async () =>
    (await emailsIn(server, bob, "inbox")).find(({ subject }) => subject === "Fwd: Plans"),
  );
  const blobIds = [forward.blobId, forward.attachments[0].blobId];
  const { parsed } = await server.jmap(bob, "Email/parse", { blobIds, properties: ["header:X-Draft-Writer"] });
  expect(Object.values(parsed)).toEqual(blobIds.map(() => ({ "header:X-Draft-Writer": null })));
});

test("a refusal names its limit, and a failed save does not hide it", async ({ page, server, alice, bob }) => {
  await setUndo(server, alice, 0);
  await logIn(page, alice);
  await write(page, bob.address, "Refused");
  await expect(status(page)).toHaveText("Saved");
  await server.command(["account", "quota", alice.address, "1KiB"]);
  await field(page, "Subject").fill("Refused again");
  const alert = composer(page).getByRole("alert");
  await expect(alert).toHaveText("The draft was not saved. Your mailbox is full.");
  await button(page, "Send").click();
  await expect(alert).toContainText("not sent");
  await expect(status(page)).toHaveText("Not saved");
  await expect(alert).toHaveText("The message was not sent. Your mailbox is full.");
  await expect(composer(page)).toContainText(/empty Trash.*of 1 KiB/);
  await expectAccessible(page);
  await screenshots(page, "refused");
  await server.command(["account", "quota", alice.address, "none"]);
  await field(page, "To").fill(Array.from({ length: 1000 }, (_, n) => `r${n}@remote.test`).join(" "));
  await page.keyboard.press("Control+Enter");
  await expect(alert).toContainText("The message was not sent. It has too many recipients. The limit is 1,000.");
});

test("Edit as new copies a message under the user's own address", async ({ page, server, alice, bob }) => {
  await setUndo(server, alice, 0);
  await deliver(server, alice, {
    from: "Marta <marta@remote.test>",
    to: bob.address,
    cc: "kim@remote.test",
    subject: "Weekly report",
    id: "weekly@remote.test",
    references: ["earlier@remote.test"],
    html: '<style>.x{display:none}</style><p>All is <b>well</b></p><p class="x">Secret</p><img src="cid:logo@x">',
    files: [
      { name: "logo.png", type: "image/png", content: png(8, 8), cid: "logo@x" },
      { name: "plan.txt", type: "text/plain", content: "beans" },
      { name: "smime.p7s", type: "application/pkcs7-signature", content: "0" },
    ],
  });
  await page.setViewportSize({ width: 390, height: 844 });
  await logIn(page, alice);
  await row(page, "Weekly").click();
  await button(page, "Message actions").press("Enter");
  await item(page, "Edit as new").press("Enter");
  await expect(field(page, "Message")).toBeFocused();
  await expectAccessible(page);
  await screenshots(page, "edit-as-new");
  await page.keyboard.press("Control+Enter");
  const copy = await until("the copy", async () => (await emailsIn(server, bob, "inbox"))[0]);
  expect(copy).toMatchObject({
    from: [{ email: alice.address }],
    cc: [{ email: "kim@remote.test" }],
    subject: "Weekly report",
    text: "All is well",
    inReplyTo: null,
    references: null,
  });
  expect(copy.messageId).not.toEqual(["weekly@remote.test"]);
  expect(copy.html).toContain("cid:logo@x");
  expect(copy.attachments).toMatchObject([{ name: "logo.png" }, { name: "plan.txt", size: 5 }]);
  const [original] = await emailsIn(server, alice, "inbox");
  expect([original.messageId, original.keywords]).toEqual([["weekly@remote.test"], { $seen: true }]);

  // A filed draft is a template too, in any view.
  const { created } = await server.jmap(alice, "Mailbox/set", { create: { it: { name: "Templates" } } });
  const draft = {
    mailboxIds: { [created.it.id]: true },
    keywords: { $draft: true, $flagged: true },
    subject: "Minutes",
  };
  await server.jmap(alice, "Email/set", { create: { draft } });
  await page.setViewportSize({ width: 1366, height: 768 });
  await page.getByRole("link", { name: "Starred" }).click();
  await row(page, "Minutes").click();
  await button(page, "Message actions").click();
  await item(page, "Edit as new").click();
  await field(page, "Subject").fill("Minutes of May");
  await expect(status(page)).toHaveText("Saved");
  expect(await emailsIn(server, alice, "Templates")).toMatchObject([{ subject: "Minutes" }]);
});
