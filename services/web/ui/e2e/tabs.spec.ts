// Tabs share one event stream, because HTTP/1.1 gives them only six connections.
import type { BrowserContext, Page } from "@playwright/test";
import { deliver, expect, logIn, test, until } from "./harness";
import { button, item, rows } from "./mailbox";

/** Counts the page's event streams in `streams()`. */
const COUNT_STREAMS = `{
  const all = [];
  window.EventSource = class extends EventSource { constructor(url) { super(url); all.push(this); } };
  window.streams = () => all.filter(({ readyState }) => readyState !== EventSource.CLOSED).length;
}`;

/** Waits until exactly one of the tabs has a stream, and removes that tab from the list. */
async function takeLeader(tabs: Page[]): Promise<Page> {
  const leader = await until("one stream", async () => {
    const counts = await Promise.all(tabs.map((tab) => tab.evaluate<number>("streams()")));
    return counts.reduce((sum, count) => sum + count) === 1 ? tabs[counts.indexOf(1)] : undefined;
  });
  tabs.splice(tabs.indexOf(leader), 1);
  return leader;
}

async function openTab(context: BrowserContext): Promise<Page> {
  const tab = await context.newPage();
  await tab.goto("/");
  await expect(button(tab, "Account")).toBeVisible();
  return tab;
}

test("eight tabs share one event stream, and miss nothing when its tab goes", async ({
  page,
  context,
  server,
  alice,
  bob,
}) => {
  await context.addInitScript(COUNT_STREAMS);
  await logIn(page, alice);
  const tabs = [page];
  while (tabs.length < 8) tabs.push(await openTab(context));
  const expectNewest = async (subject: string, where = tabs): Promise<void> => {
    for (const tab of where) await expect(rows(tab).first()).toContainText(subject);
  };
  const receive = async (subject: string): Promise<void> => {
    await deliver(server, alice, { from: "carol@remote.test", subject });
    await expectNewest(subject);
  };

  await receive("Eight tabs");
  await (await takeLeader(tabs)).close();
  await receive("Closed");

  // As a browser does before it freezes a tab.
  const frozen = await takeLeader(tabs);
  await frozen.evaluate(() => document.dispatchEvent(new Event("freeze")));
  expect(await frozen.evaluate("streams()")).toBe(0);
  await receive("Frozen");
  await frozen.evaluate(() => document.dispatchEvent(new Event("resume")));
  await expectNewest("Frozen", [frozen]);
  tabs.push(frozen);

  // A suspended tab gets no warning, and keeps its connection.
  const suspended = await takeLeader(tabs);
  const devTools = await context.newCDPSession(suspended);
  await devTools.send("Debugger.enable");
  const paused = new Promise((resolve) => devTools.once("Debugger.paused", resolve));
  await devTools.send("Debugger.pause");
  await paused;
  await receive("Suspended");
  await devTools.send("Debugger.disable");
  tabs.push(suspended);
  await receive("Awake");

  // Alice's session and stream stay valid, and her tabs hear of no login.
  const leader = await takeLeader(tabs);
  for (const tab of tabs.splice(1)) await tab.close();
  tabs.push(leader);
  await context.addInitScript(`{
    const post = BroadcastChannel.prototype.postMessage;
    BroadcastChannel.prototype.postMessage = function (news) { if (news.kind !== "loggedIn") post.call(this, news); };
  }`);
  await expect(await context.request.post("/api/session", { data: bob })).toBeOK();
  const bobs = [await openTab(context), await openTab(context)];
  await deliver(server, alice, { from: "carol@remote.test", subject: "For Alice" });
  await deliver(server, bob, { from: "carol@remote.test", subject: "For Bob" });
  for (const tab of bobs) await expect(rows(tab)).toHaveText([/For Bob/]);
  for (const tab of tabs) {
    await expect(tab.getByRole("dialog", { name: "Log in" })).toBeVisible();
    expect(await tab.content()).not.toMatch(/For Bob|For Alice/);
  }

  const last = await takeLeader(bobs);
  await button(last, "Account").click();
  await item(last, "Log out").click();
  for (const tab of [...tabs, ...bobs, last]) {
    await expect(tab.getByLabel("Email address")).toHaveValue("");
    expect(await tab.evaluate("streams()")).toBe(0);
  }
});
