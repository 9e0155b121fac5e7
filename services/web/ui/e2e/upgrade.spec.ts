// Pages whose requests reach a process of another release, or fail.
import { field, write } from "./composer";
import { deliver, expect, logIn, screenshots, proxiedTest as test } from "./harness";
import type { Fate } from "./harness/proxy";
import { button, row } from "./mailbox";
import { openConsole } from "./operator";

const MISSING: Fate = { isLost: true, failure: 404 };

test("pages load although each file fails twice", async ({ page, network, server, alice }) => {
  const tries = new Map<string, number>();
  network.fateOf = ({ path }) => {
    const before = tries.get(path) ?? 0;
    tries.set(path, before + 1);
    if (before > 1) return {};
    if (path.startsWith("/jmap/view/")) return { failure: before ? "reset" : 503 };
    return path.startsWith("/assets/") ? MISSING : {};
  };
  await deliver(server, alice, { from: "bob@remote.test", subject: "Lunch", html: "<p>At <b>noon</b>" });
  await logIn(page, alice);
  await row(page, "Lunch").click();
  await expect(page.frameLocator("iframe").locator("body")).toHaveText("At noon");
  await expect(page.locator(".logo")).toHaveCSS("display", "flex");
  await page.goto("/#/settings/general");
  await page.getByLabel("This is my own device").check();
  await expect(page.getByText("Recent mail is available offline.")).toBeVisible();

  await openConsole(page, server, alice, "#/groups");
  await expect(page.getByRole("heading", { name: "Groups" })).toBeVisible();
  await expect(page.locator(".console")).toHaveCSS("display", "grid");
});

test("a tab whose scripts are gone offers a reload, which keeps the draft", async ({ page, network, alice }) => {
  await logIn(page, alice);
  // Only the browser has the draft.
  let assets: Fate = {};
  network.fateOf = ({ path, body }) =>
    path.startsWith("/assets/") ? assets : body.includes("Email/set") ? { isLost: true, failure: 503 } : {};
  await write(page, "bob@remote.test", "Plan", "Half a thought");
  assets = { isLost: true, failure: "reset" };
  await page.goto("/#/contacts");
  await expect(page.locator(".empty").getByRole("alert")).toContainText("cannot be reached");
  assets = MISSING;
  await button(page.locator(".empty"), "Try again").press("Enter");
  await expect(page.locator(".toast")).toHaveText([/Postino has been updated/]);
  await screenshots(page, "outdated");
  assets = {};
  await Promise.all([page.waitForEvent("load"), button(page, "Reload").click()]);
  await expect(field(page, "Message")).toContainText("Half a thought");
});
