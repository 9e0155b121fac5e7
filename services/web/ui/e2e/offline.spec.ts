import type { Page, Route } from "@playwright/test";
import { composer, emailsIn, field, outbox, setUndo } from "./composer";
import { compose, deliver, expect, logIn, proxiedTest, screenshots, test, until } from "./harness";
import { button, folder, item, markAsOwn, row, rows, SETTINGS } from "./mailbox";
import { sealedWith } from "./stored";

/** All that a cache has, as one text. */
const cached = (page: Page, name: string): Promise<string> =>
  page.evaluate(async (name) => {
    const responses = (await caches.has(name)) ? await (await caches.open(name)).matchAll() : [];
    return (await Promise.all(responses.map((response) => response.text()))).join("");
  }, name);

test("recent mail is read, answered and filed offline, after a reload", async ({
  page,
  context,
  server,
  alice,
  bob,
}) => {
  await setUndo(server, alice, 0);
  await deliver(server, alice, { from: bob.address, subject: "Offer", text: "Cheap" });
  await deliver(server, alice, { from: bob.address, subject: "Question", html: "<p>Lunch at <b>noon</b>?</p>" });
  await expect.poll(() => emailsIn(server, alice, "inbox")).toHaveLength(2);
  await markAsOwn(page, alice);
  await screenshots(page, "own-device");
  await context.setOffline(true);
  await page.goto("about:blank");
  await page.goto("/");
  // The service worker has no connection either.
  await expect(page.evaluate(() => fetch("/assets/licences.txt").then(({ ok }) => ok))).rejects.toThrow();
  await row(page, "Question").click();
  await expect(page.frameLocator("iframe").getByText("Lunch at noon?")).toBeVisible();
  await button(page.locator(".answers"), "Reply").click();
  await expect(field(page, "Message")).toBeFocused();
  await page.keyboard.type("Gladly");
  await button(page, "Send").click();
  await expect(outbox(page)).toBeVisible();
  await screenshots(page, "offline");
  const toolbar = page.locator(".conversation .toolbar");
  await button(toolbar, "Archive").click();
  await expect(page.getByRole("article")).toContainText("Cheap");
  await button(toolbar, "Delete").click();
  await expect.poll(() => sealedWith(page, "mailboxIds")).toHaveLength(2);
  await page.reload();
  await expect(page.getByText("No messages here.")).toBeVisible();
  await folder(page, "Archive").click();
  await expect(rows(page)).toHaveText([/Question/]);

  await deliver(server, alice, { from: bob.address, subject: "Meanwhile" });
  await context.setOffline(false);
  const reply = await until("the reply", async () => (await emailsIn(server, bob, "inbox"))[0]);
  expect(reply.text).toMatch(/^Gladly.*Lunch at/s);
  await until("the last change", async () => (await emailsIn(server, alice, "trash"))[0]);
  expect(await emailsIn(server, alice, "archive")).toMatchObject([{ subject: "Question", keywords: { $seen: true } }]);
  await expect(rows(page).getByRole("img", { name: "2 messages" })).toBeVisible();
  await folder(page, "Inbox").click();
  await expect(rows(page)).toHaveText([/Meanwhile/]);
});

test("single messages are labelled and answered while the connection hangs", async ({
  page,
  context,
  server,
  alice,
  bob,
  incidents,
}) => {
  await server.jmap(alice, "Preferences/set", { update: { singleton: { conversations: false, undoSeconds: 0 } } });
  const shop = alice.address.replace("@", "+shop@");
  const html = "<style>.gone{display:none}</style><p>Lunch?<p class=gone>secret";
  const message = { from: bob.address, to: shop, subject: "Question", html, headers: ["Importance: high"] };
  await server.deliver({ from: bob.address, to: [shop] }, compose(message));
  await until("the message", async () => (await emailsIn(server, alice, "inbox"))[0]);
  await markAsOwn(page, alice);
  await page.goto("about:blank");
  const held: Route[] = [];
  let isHanging = true;
  await context.route(/\/(?:api|jmap)\/|\/$/, (route) => (isHanging ? void held.push(route) : route.fallback()));
  await page.goto("/");
  await row(page, "Question").getByRole("link").click();
  await expect(page.frameLocator("iframe").getByText("Lunch?")).toBeVisible();
  await button(page, "More actions").click();
  await item(page, "Labels…").click();
  await page.getByLabel("New label").fill("A/B~C");
  await button(page, "Apply").click();
  await expect(page.locator(".message-marks > *")).toHaveText(["High importance", "A/B~C"]);
  await button(page.locator(".answers"), "Reply").click();
  await expect(field(page, "Message")).toContainText("Lunch?");
  await expect(composer(page)).not.toContainText(/secret|hidden text/);
  await button(page, "Send").click();

  // The requests fail at last, and then the connection returns.
  await context.setOffline(true);
  isHanging = false;
  for (const route of held) await route.abort().catch(() => undefined);
  await expect(outbox(page)).toBeVisible();
  await context.setOffline(false);
  const reply = await until("the reply", async () => (await emailsIn(server, bob, "inbox"))[0]);
  expect(reply.from).toMatchObject([{ email: shop }]);
  await expect.poll(() => emailsIn(server, alice, "inbox")).toMatchObject([{ keywords: { "a/b~c": true } }]);
  await expect
    .poll(() => server.jmap(alice, "Preferences/get", {}))
    .toMatchObject({ list: [{ labels: [{ name: "A/B~C" }] }] });
  await expect(page.locator(".composer")).toHaveCount(0);

  await context.setOffline(true);
  const waiting = async () => (await sealedWith(page, "$flagged")).length > 0;
  await page.locator("#conversation-title").click();
  await page.keyboard.press("s");
  await expect.poll(waiting).toBe(true);
  // The harness accepts every dialog, so the page declines the first question itself.
  await page.evaluate(() => {
    const ask = confirm.bind(window);
    let declined = 0;
    window.confirm = (text) => declined++ >= 1 && ask(text);
  });
  await button(page, "Account").click();
  await item(page, "Log out").click();
  await expect(page.getByText("You are still logged in.")).toBeVisible();
  expect(await waiting()).toBe(true);
  await button(page, "Account").click();
  await item(page, "Log out").click();
  await expect(page.getByText("Your mail is hidden")).toBeVisible();
  expect(await waiting()).toBe(false);
  expect(incidents.splice(0)).toEqual([expect.stringContaining("not reached the server")]);
  await context.setOffline(false);
  await expect(page.getByLabel("Email address")).toHaveValue("");
});

proxiedTest(
  "an outage works like a lost connection, and a late request undoes nothing",
  async ({ page, context, server, network, alice, bob }) => {
    await deliver(server, alice, { from: bob.address, subject: "Question", html: "<p>Lunch at <b>noon</b>?</p>" });
    const { id } = await until("the message", async () => (await emailsIn(server, alice, "inbox"))[0]);
    const { accountId, ids } = await server.jmap(alice, "Mailbox/query", { filter: { role: "drafts" } });
    const draft = { mailboxIds: { [ids[0]]: true }, keywords: { $draft: true }, subject: "Half" };
    await server.jmap(alice, "Email/set", { create: { draft } });
    await markAsOwn(page, alice);
    // Changes that a page of 0.4.0 has stored. The second names a mailbox from before a restore.
    const old = {
      [`postino.offline ${accountId} 000000001 a`]: JSON.stringify([[id, { keywords: { $flagged: true } }]]),
      [`postino.offline ${accountId} 000000002 a`]: JSON.stringify([[id, { mailboxIds: { gone: false } }]]),
    };
    await page.evaluate((items) => void Object.assign(localStorage, items), old);
    network.fateOf = () => ({ isLost: true, failure: 503 });
    await page.goto("/");
    await row(page, "Question").click();
    await expect(page.frameLocator("iframe").getByText("Lunch at noon?")).toBeVisible();
    await button(page.locator(".conversation .toolbar"), "Archive").click();
    const tab = await context.newPage();
    await tab.goto("/");
    await expect(tab.getByText("No messages here.")).toBeVisible();
    await page.close();
    await tab.getByRole("link", { name: "Starred" }).click();
    await expect(rows(tab)).toHaveText([/Question/]);
    await folder(tab, "Drafts").click();
    await row(tab, "Half").click();
    await field(tab, "To").fill("bo");
    await expect(tab.getByRole("option", { name: bob.address })).toBeVisible();
    await field(tab, "To").fill("");
    await button(tab, "Save and close").click();
    network.fateOf = () => ({});
    await tab.getByText("the folders have changed").waitFor();
    const archived = [{ keywords: { $seen: true, $flagged: true } }];
    await expect.poll(() => emailsIn(server, alice, "archive")).toMatchObject(archived);

    await folder(tab, "Archive").click();
    await row(tab, "Question").click();
    const isMove = (body: unknown): boolean => String(body).includes("mailboxIds/");
    network.fateOf = ({ body }) => (isMove(body) ? { isLost: true, failure: 504, hasLateCopy: true } : {});
    const lost = tab.waitForResponse((response) => response.status() === 504);
    await button(tab.locator(".conversation .toolbar"), "Delete").click();
    await lost;
    await expect(rows(tab)).toHaveCount(0);
    await tab.keyboard.press("z");
    await expect(rows(tab)).toHaveCount(1);
    network.fateOf = () => ({});
    await tab.waitForFunction(() => !Object.keys(localStorage).join().includes("postino.action"));
    await network.deliverLate();
    expect(await emailsIn(server, alice, "archive")).toMatchObject(archived);
    expect(await emailsIn(server, alice, "trash")).toEqual([]);
  },
);

test("a release replaces the stored pages, and the end of a login erases the mail", async ({
  page,
  context,
  server,
  alice,
  bob,
}) => {
  await deliver(server, alice, { from: bob.address, subject: "Salary", text: "Secret" });
  await expect.poll(() => emailsIn(server, alice, "inbox")).toHaveLength(1);
  await markAsOwn(page, alice);
  expect(await cached(page, "mail")).toContain("Secret");
  await page.evaluate(async () => {
    const cache = await caches.open("pages");
    for (const path of ["/", "/assets/mail-OLD.js"]) await cache.put(path, new Response("An older release"));
  });
  await page.reload();
  await expect(page.getByText("Recent mail is available offline.")).toBeVisible();
  expect((await cached(page, "pages")).includes("An older release")).toBe(false);

  await context.clearCookies();
  await page.reload();
  await expect(page.getByLabel("Email address")).toHaveValue("");
  await expect.poll(() => cached(page, "mail")).toBe("");
  await logIn(page, alice);
  await expect.poll(() => cached(page, "mail")).toContain("Secret");

  await page.goto("about:blank");
  await logIn(page, bob, SETTINGS);
  await expect(page.getByLabel("This is my own device")).not.toBeChecked();
  await expect.poll(() => cached(page, "mail")).toBe("");

  await markAsOwn(page, alice);
  // A deleted cache stays on the disk while a page refers to it, so it must be empty.
  const witness = await context.newPage();
  await witness.goto("/assets/licences.txt");
  const cache = await witness.evaluateHandle(() => caches.open("mail"));
  const entries = () => cache.evaluate(async (own) => (await own.keys()).length);
  expect(await entries()).toBeGreaterThan(0);
  await button(page, "Account").click();
  await item(page, "Log out").click();
  await expect(page.getByLabel("Email address")).toHaveValue("");
  expect(await cached(page, "mail")).toBe("");
  expect(await entries()).toBe(0);
  expect(await page.evaluate(() => Object.keys(localStorage).join())).not.toContain("offline");
});

test("the open message loads when the network returns", async ({ page, context, server, alice, bob }) => {
  await deliver(server, alice, { from: bob.address, subject: "First", text: "One" });
  await deliver(server, alice, { from: bob.address, subject: "Second", text: "Two" });
  await logIn(page, alice);
  await row(page, "First").click();
  await expect(page.locator(".text-body")).toHaveText("One");
  await context.setOffline(true);
  await row(page, "Second").click();
  await expect(page.getByRole("article")).toContainText("cannot be reached");
  await context.setOffline(false);
  await expect(page.locator(".text-body")).toHaveText("Two");
  expect(await cached(page, "mail")).toBe("");
});
