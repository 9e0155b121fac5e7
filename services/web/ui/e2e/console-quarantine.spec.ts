import { deliver, expect, logIn, test } from "./harness";
import { act, fill, inspect, openConsole, row } from "./operator";

const MARKUP = "<img src=x onerror=alert(1)>";

test("quarantined mail is previewed as text, released and deleted", async ({ page, server, alice }) => {
  // The server is shared, so these rules see only domains of their own.
  for (const domain of ["review.test", "beside.test"]) {
    await server.command(["domain", "add", domain]);
    await server.command(["rule", "add", "review", "--domain", domain, "--quarantine"]);
  }
  await server.command(["rule", "add", "strict", "--recipient", "strict.test", "--quarantine"]);
  await server.command(["domain", "add", "strict.test"]);
  const owner = await server.addAccount("owner", "review.test");
  const from = "news@shop.test";
  await deliver(server, owner, { from, subject: "Wanted", text: MARKUP });
  for (const subject of ["Unwanted", "Offer 1", "Offer 2", "Offer 3", "Offer 4"]) {
    await deliver(server, owner, { from, subject });
  }
  await deliver(server, await server.addAccount("other", "beside.test"), { from, subject: "Private" });
  await deliver(server, await server.addAccount("third", "strict.test"), { from, subject: "Global" });
  await server.command(["rule", "remove", "strict"]);

  await openConsole(page, server, alice, "#/quarantine");
  await expect(row(page, "Private")).toContainText("review");
  const foreign = await page.getByRole("link", { name: "Private" }).getAttribute("href");
  await inspect(page, "quarantine");

  await server.command(["admin", "grant", owner.address, "--domain", "review.test", "--domain", "strict.test"]);
  await logIn(page, owner, `/admin${foreign}`);
  await expect(page.getByRole("main")).toContainText("is not in the quarantine");
  await page.getByRole("navigation").getByRole("link", { name: "Quarantine" }).click();
  await expect(row(page, "Global")).toContainText("Only a global administrator");
  await expect(row(page, "Private")).toHaveCount(0);
  await act(page, "Unwanted", "Delete");
  await fill(page, {}, "Delete");
  await expect(row(page, "Unwanted")).toHaveCount(0);

  // A selection leaves out what the search hides, and goes on after a message that is gone.
  await expect(row(page, "Global").getByRole("checkbox")).toHaveCount(0);
  await page.getByLabel("Select all shown").check();
  await page.getByLabel("Subject", { exact: true }).fill("Offer");
  await page.keyboard.press("Enter");
  await expect(page.getByText("Selected messages: 4")).toBeVisible();
  await page.getByLabel("Select Offer 1").uncheck();
  await inspect(page, "quarantine-selection");
  await server.command(["quarantine", "delete", "--domain", "review.test", "--subject", "Offer 3", "--yes"]);
  await page.getByRole("button", { name: "Release" }).click();
  await page.getByRole("dialog").getByRole("button", { name: "Release" }).click();
  const report = page.getByRole("dialog", { name: "Released: 2 of 3" });
  await expect(report.getByRole("listitem")).toHaveText([/Offer 3.*is not in the quarantine/]);
  await inspect(page, "quarantine-failure");
  await report.getByRole("button", { name: "Close" }).click();
  await expect(row(page, "Offer")).toHaveCount(1);
  await page.getByLabel("Select Offer 1").check();
  await page.getByRole("button", { name: "Delete" }).click();
  await fill(page, {}, "Delete");
  await expect(page.getByText("Deleted: 1 of 1")).toBeVisible();
  await page.getByLabel("Subject", { exact: true }).fill("");
  await page.keyboard.press("Enter");

  await page.getByRole("link", { name: "Wanted" }).click();
  await expect(page.locator("pre").first()).toHaveText(MARKUP);
  await inspect(page, "quarantined");
  await page.getByRole("button", { name: "Release" }).click();
  await fill(page, {}, "Release");
  await expect.poll(async () => (await server.jmap(owner, "Email/query", {})).ids).toHaveLength(3);
});
