import type { Locator, Page } from "@playwright/test";
import { composer, emailsIn, field, setUndo, status, write } from "./composer";
import { deliver, expect, expectAccessible, logIn, PASSWORD, png, screenshots, test, until } from "./harness";
import { button, folder, item, row } from "./mailbox";

test.use({ viewport: { width: 1366, height: 768 } });

function paste(editor: Locator, html: string): Promise<void> {
  return editor.evaluate((target, html) => {
    const clipboardData = new DataTransfer();
    clipboardData.setData("text/html", html);
    target.dispatchEvent(new ClipboardEvent("paste", { bubbles: true, cancelable: true, clipboardData }));
  }, html);
}

/** Stores an image. Returns its account and blob, as in a download's path. */
function upload(page: Page): Promise<string> {
  const store = async (bytes: number[]): Promise<string> => {
    const [account] = Object.keys((await (await fetch("/.well-known/jmap")).json()).accounts);
    const request = { method: "POST", headers: { "X-Requested-With": "postino" }, body: Uint8Array.from(bytes) };
    return `${account}/${(await (await fetch(`/jmap/upload/${account}`, request)).json()).blobId}`;
  };
  return page.evaluate(store, [...png(20, 20)]);
}

test("a reply opens below its message, and keeps its text and remote images", async ({ page, server, alice, bob }) => {
  await setUndo(server, alice, 0);
  const html = `<p>Your ticket</p><img src="http://far.test/code.png" width="80" height="80">
    <img src="https://far.test/pixel.gif" width="1" height="1">`;
  const ticket = { from: bob.address, subject: "Ticket", id: "ticket@remote.test", html };
  await deliver(server, alice, ticket);
  await deliver(server, alice, { from: bob.address, subject: "Lunch", text: "Noon?" });
  await logIn(page, alice);
  await row(page, "Ticket").click();
  await button(page, "Reply all").last().click();
  const editor = field(page, "Message");
  await expect(page.locator(".thread .composer .compose-body")).toBeFocused();
  await page.keyboard.type("Thanks");
  await deliver(server, alice, { from: bob.address, subject: "Re: Ticket", references: [ticket.id], text: "Gate 4" });
  await expect(page.getByRole("article").last()).toContainText("Gate 4");
  await page.keyboard.type(" a lot");
  await paste(editor, '<img src="https://far.test/map.png">');
  await expect(editor.locator("img[src^='data:image/svg']")).toHaveCount(2);
  await expect(status(page)).toHaveText("Saved");
  await expect(page.getByRole("article")).toHaveCount(2);
  await expect(page.getByRole("article").first()).toBeInViewport();
  await expect(button(page, "Send")).toBeInViewport();
  await expectAccessible(page);
  await screenshots(page, "inline-reply");

  await row(page, "Lunch").click();
  await expect(page.locator(".dock .minimised")).toBeVisible();
  await row(page, "Ticket").click();
  await button(page, "Continue writing").click();
  await button(page, "Open in a window").click();
  await expect(page.locator(".dock .compose-body")).toContainText("Thanks a lot");
  // An image of another message, as the browser copies it.
  const blobs = `/jmap/download/${await upload(page)}`;
  await paste(editor, `<img src="${new URL(blobs, page.url())}/image?type=image/png">`);
  await expect(editor.locator("img[data-cid]")).toHaveCount(1);
  await button(page, "Send").click();
  const reply = await until("the reply", async () => (await emailsIn(server, bob, "inbox"))[0]);
  expect(reply.html).toMatch(/src="https:..far.test.map.png".*src="http:..far.test.code.png"/s);
  expect(reply.html).not.toMatch(/data[:-]|pixel|jmap/);
  expect(reply.attachments).toMatchObject([{ type: "image/png", disposition: "inline" }]);
});

test("an inline reply hides no other draft, and outlasts its page", async ({ page, server, alice, bob }) => {
  const plan = { from: bob.address, subject: "Plan", id: "plan@remote.test", text: "Monday?" };
  await deliver(server, alice, plan);
  await logIn(page, alice);
  await row(page, "Plan").click();
  await button(page, "Forward").last().click();
  await field(page, "Message").pressSequentially("For Carol");
  await button(page, "Save and close").click();
  await expect(button(page, "Edit draft")).toBeVisible();
  await button(page.getByRole("article").first(), "Reply").click();
  await expect(page.locator(".thread .composer .compose-body")).toBeFocused();
  await page.keyboard.type("Yes");
  await expect(status(page)).toHaveText("Saved");
  await expect(folder(page, "Drafts")).toContainText("2");
  await expect(page.getByRole("article")).toHaveCount(2);
  await expect(page.frameLocator("iframe").getByText("For Carol")).toBeAttached();
  await screenshots(page, "inline-reply-and-draft");

  // From here on, only the browser has the changes.
  await page.route("/jmap/api", (route) => {
    return route.request().postData()?.includes('"create":{"draft"') ? route.abort() : route.fallback();
  });
  await page.keyboard.type(", at nine");
  await field(page, "To").fill("carol@remote.test");
  const conversation = page.url();
  await page.evaluate("location.hash = '#/settings/general'");
  // It had the focus, so it stays open, with its caret.
  await expect(page.locator(".dock .expanded .compose-body")).toBeFocused();
  await page.keyboard.type(" sharp");
  await field(page, "To").fill("dave@remote.test");
  const next = await page.context().newPage();
  await Promise.all([page.waitForEvent("close"), page.close({ runBeforeUnload: true })]);
  await next.goto(conversation);
  await expect(field(next, "Message")).toContainText("Yes, at nine sharp");
  await expect(composer(next).locator(".recipient")).toHaveText([/bob/, /carol@/, /dave@/]);
  await expect(status(next)).toHaveText("Saved");
  expect(await emailsIn(server, alice, "drafts")).toHaveLength(2);

  await button(next, "Minimise").click();
  await button(next.locator(".answers"), "Reply").click();
  await expect(next.locator(".thread .composer .compose-body")).toBeFocused();
  await button(next, "Discard draft").click();
  await expect(next.locator(".thread")).toBeFocused();
});

test("a signature's logo is scaled down, and sent once as a part", async ({ page, server, alice, bob }) => {
  await setUndo(server, alice, 0);
  await server.jmap(alice, "Identity/set", { create: { second: { email: alice.address, name: "Plain" } } });
  await logIn(page, alice, "/#/settings/identities");
  await button(page, `Edit ${alice.address}`).first().click();
  const signature = page.getByRole("textbox", { name: "Signature" });
  await signature.click();
  await paste(signature, 'Alice<img src="file:///logo.png">');
  await expect(page.getByText("An image could not be pasted.")).toBeVisible();
  const chooser = page.waitForEvent("filechooser");
  await button(page, "Insert image").click();
  await (await chooser).setFiles({ name: "logo.png", mimeType: "image/png", buffer: png(1200, 300) });
  await expect(signature.locator("img")).toHaveAttribute("width", "240");
  await screenshots(page, "signature-logo");
  await button(page, "Save").click();
  await expect(signature).toHaveCount(0);

  await folder(page, "Drafts").click();
  await write(page, bob.address, "Logo");
  for (const [index, logos] of [
    [1, 0],
    [0, 1],
  ] as const) {
    await field(page, "From").selectOption({ index });
    await expect(field(page, "Message").locator("img")).toHaveCount(logos);
  }
  await button(page, "Save and close").click();
  await expect(page.getByText("Draft saved.")).toBeVisible();
  await row(page, "Logo").click();
  await button(composer(page), "Send").click();
  const email = await until("the message", async () => (await emailsIn(server, bob, "inbox"))[0]);
  expect(email.attachments).toMatchObject([{ type: "image/png", disposition: "inline" }]);
  expect(email.html.match(/src="[^"]*"/g)).toEqual([`src="cid:${email.attachments[0].cid}"`]);
});

test("the author's colours are sent, and the theme's are not", async ({ page, server, alice, bob }) => {
  await deliver(server, alice, { from: bob.address, subject: "Plain", text: "First line" });
  await deliver(server, alice, {
    from: bob.address,
    subject: "Rich",
    html: '<p>One <b style="color:#008">navy</b> word</p><div><i style="color:#060">green</i></div>',
  });
  await page.emulateMedia({ colorScheme: "dark" });
  await logIn(page, alice);
  await write(page, bob.address, "Colours", "");
  await button(page, "Minimise").click();
  for (const [subject, line] of [
    ["Plain", page.locator(".text-block")],
    ["Rich", page.frameLocator("iframe").locator("p")],
  ] as const) {
    await row(page, subject).click();
    await expect(line).toHaveCSS("color", "rgb(230, 233, 240)");
    await line.click({ clickCount: 3, position: { x: 5, y: 8 } });
    await page.keyboard.press("Control+c");
    await button(page, "Continue writing").click();
    await field(page, "Message").press("Control+End");
    await page.keyboard.press("Control+v");
    await button(page, "Minimise").click();
  }
  await button(page, "Continue writing").click();
  await page.frameLocator("iframe").locator("i").selectText();
  // Playwright's own drag waits for a timer in each frame, which a sandbox never runs.
  await field(page, "Message").evaluate((editor) => {
    const { right, bottom } = editor.getBoundingClientRect();
    const drag = { bubbles: true, dataTransfer: new DataTransfer(), clientX: right - 40, clientY: bottom - 20 };
    const text = document.querySelector("iframe")?.contentDocument?.querySelector("i")?.firstChild;
    text?.dispatchEvent(new DragEvent("dragstart", drag));
    editor.dispatchEvent(new DragEvent("drop", drag));
  });
  await expect(field(page, "Message")).toContainText("green");
  await field(page, "Message").press("Control+End");
  await page.keyboard.type("\nurgent");
  await page.keyboard.press("Shift+Home");
  for (const [menu, choice] of [
    ["Text colour", "Red"],
    ["Text size", "Large"],
  ] as const) {
    await button(page, menu).click();
    await item(page, choice).click();
  }
  await expect(field(page, "Message").getByText("urgent")).toHaveCSS("color", "rgb(255, 138, 128)");
  await page.keyboard.press("Control+k");
  await page.getByLabel("Web or email address").fill("far.test/a");
  await page.keyboard.press("Enter");
  await expect(field(page, "Message").getByRole("link")).toHaveAttribute("href", "https://far.test/a");
  await button(page, "Send later").click();
  await page.getByLabel("Date and time").fill(new Date(Date.now() + 29 * 86_400_000).toISOString().slice(0, 16));
  await button(page, "Schedule").click();
  await expect(page.getByText("Scheduled for")).toBeVisible();
  const [{ html, text }] = await emailsIn(server, alice, "sent");
  expect(text).toMatch(/First line.*One navy word.*urgent/s);
  for (const kept of ["rgb(0, 0, 136)", "rgb(0, 102, 0)", "rgb(204, 0, 0)", "18px"]) expect(html).toContain(kept);
  expect(html).not.toMatch(/background|230, 233, 240/);
});

test("a mailto link from another site opens a composer after the login", async ({ page, server, alice }) => {
  await page.addInitScript("navigator.registerProtocolHandler = (...given) => { window.handler = given }");
  await logIn(page, alice, "/#/settings/general");
  await button(page, "Open email links in Postino").click();
  const [scheme, url] = await page.evaluate<[string, string]>("window.handler");
  expect(scheme).toBe("mailto");
  await page.goto("about:blank");
  await page.context().clearCookies();
  await page.goto(url.replace("%s", encodeURIComponent("mailto:a+b@remote.test?subject=Q%26A&attach=notes.txt")));
  await page.getByLabel("Email address").fill(alice.address);
  await page.getByLabel("Password").fill(PASSWORD);
  await page.keyboard.press("Enter");
  await expect(field(page, "Subject")).toHaveValue("Q&A");
  await expect(composer(page).locator(".recipient")).toContainText("a+b@remote.test");
  await expect(composer(page).locator(".compose-files")).toHaveCount(0);
  expect(page.url()).not.toContain("mailto");
  expect((await server.jmap(alice, "EmailSubmission/query")).ids).toEqual([]);
});
