import { type Account, deliver, expect, logIn, type Postino, test } from "./harness";
import { act, fill, go, inspect, openConsole, row } from "./operator";

const MARKUP = "<img src=x onerror=alert(1)>";

async function emails(server: Postino, account: Account, inMailbox?: string): Promise<string[]> {
  return (await server.jmap(account, "Email/query", { filter: { inMailbox } })).ids;
}

/** Delivers a message for each subject to an empty account, and returns their ids. */
async function receive(server: Postino, account: Account, subjects: string[]): Promise<string[]> {
  for (const subject of subjects) await deliver(server, account, { from: "news@shop.test", subject });
  await expect.poll(() => emails(server, account)).toHaveLength(subjects.length);
  return emails(server, account);
}

async function move(server: Postino, account: Account, id: string, mailbox: string): Promise<void> {
  await server.jmap(account, "Email/set", { update: { [id]: { mailboxIds: { [mailbox]: true } } } });
}

async function byRole(server: Postino, account: Account, role: string): Promise<string> {
  return (await server.jmap(account, "Mailbox/query", { filter: { role } })).ids[0];
}

test("the spam page shows the protection, the Junk rate and corrections", async ({ page, server, alice }) => {
  await server.command(["domain", "add", "rates.test"]);
  const owner = await server.addAccount("owner", "rates.test");
  const script = 'require "fileinto"; if header :is "subject" "Prize" { fileinto "Junk"; }';
  await server.command(["sieve", "put", owner.address, "-", "--name", "n", "--activate"], script);
  await receive(server, owner, ["Prize", "Offer", "Order", "Receipt"]);
  const [missed = ""] = await emails(server, owner, await byRole(server, owner, "inbox"));
  await move(server, owner, missed, await byRole(server, owner, "junk"));

  await openConsole(page, server, alice, "#/spam");
  const region = (name: string) => page.getByRole("region", { name });
  await expect(region("Protection")).toContainText(/Learning.*reverse DNS.*DNS block listsNone/);
  await expect(region("corrections")).toContainText(/Moved into Junk[1-9]/);
  await page.getByText("How to add block lists").click();
  await expect(page.getByText("dns_lists")).toBeVisible();
  await inspect(page, "spam");
  for (const [name, state] of Object.entries({ "Turn the filter off": "Disabled", "Turn the filter on": "Learning" })) {
    await page.getByRole("button", { name }).click();
    await fill(page, {}, name);
    await expect(region("Protection")).toContainText(state);
  }

  await server.command(["admin", "grant", owner.address, "--domain", "rates.test"]);
  await logIn(page, owner, "/admin#/spam");
  await expect(region("Junk rate")).toContainText("25%To Junk1To other folders3");
  await expect(region("Protection")).toContainText("Learning");
  await expect(page.locator("body")).not.toContainText(/Turn the filter|corrections|Legal holds/);
});

test("deleted mail is counted, recovered and purged", async ({ page, server, alice, bob }) => {
  const ids = await receive(server, bob, ["Salary 1", "Salary 2", "Salary 3"]);
  const { created } = await server.jmap(bob, "Mailbox/set", { create: { new: { name: MARKUP } } });
  await move(server, bob, ids[0] ?? "", created.new.id);
  await server.jmap(bob, "Email/set", { destroy: ids });

  await openConsole(page, server, alice, `#/accounts/${bob.address}`);
  const deleted = page.getByRole("region", { name: "Deleted mail" });
  await deleted.getByLabel("Period").selectOption("Last hour");
  await expect(row(page, "INBOX").getByRole("cell").nth(2)).toHaveText("2");
  await expect(deleted).not.toContainText("Salary");
  await deleted.getByText("14 days").scrollIntoViewIfNeeded();
  await inspect(page, "deleted-mail");

  await server.command(["account", "quota", bob.address, "10B"]);
  await act(page, MARKUP, "Recover");
  const dialog = page.getByRole("dialog");
  await dialog.getByRole("button", { name: "Recover" }).click();
  await expect(dialog).toContainText(/to recover: 1\..*exceed the quota: 1\./);
  await server.command(["account", "quota", bob.address, "1GiB"]);
  await fill(page, {}, "Recover");
  await expect(row(page, MARKUP)).toBeHidden();
  expect(await emails(server, bob, created.new.id)).toHaveLength(1);

  await deleted.getByRole("button", { name: "Purge all" }).click();
  await fill(page, {}, "Purge");
  await expect(deleted).toContainText("There is no mail to recover.");
  expect(await emails(server, bob)).toHaveLength(1);
});

test("an account is held, removed, restored and purged", async ({ page, server, alice, bob }) => {
  await receive(server, bob, ["Contract"]);
  await openConsole(page, server, alice, "#/holds");
  await page.getByRole("button", { name: "Add hold" }).click();
  await fill(page, { "Email address": bob.address, Reason: MARKUP }, "Add");
  await expect(row(page, bob.address)).toContainText(MARKUP);
  await inspect(page, "holds");
  await page.getByRole("link", { name: bob.address }).click();
  await expect(page.getByText("Legal hold", { exact: true })).toBeVisible();
  await act(page, bob.address, "Remove");
  const dialog = page.getByRole("dialog");
  await dialog.getByRole("button", { name: "Remove" }).click();
  await expect(dialog).toContainText(/for 14 days.*legal hold/);
  await inspect(page, "removal");
  await fill(page, {}, "Cancel");
  await go(page, "Legal holds");
  await act(page, bob.address, "Lift the hold");
  await fill(page, {}, "Lift the hold");
  await expect(row(page, bob.address)).toBeHidden();

  async function remove({ address }: Account, { purge = false } = {}): Promise<void> {
    await page.goto(`/admin#/accounts/${address}`);
    await expect(page.getByRole("heading", { level: 1 })).toHaveText(address);
    await act(page, address, "Remove");
    await dialog.getByLabel("Erase it now").setChecked(purge);
    await fill(page, {}, "Remove");
    await page.getByRole("button", { name: "Removed accounts" }).click();
    await expect(page.getByRole("table", { name: "Removed accounts" })).toBeVisible();
  }
  const carol = await server.addAccount("carol");
  await remove(carol);
  await remove(bob);
  await inspect(page, "removed-accounts");
  await act(page, bob.address, "Restore");
  await fill(page, {}, "Restore");
  expect(await emails(server, bob)).toHaveLength(1);
  await remove(bob, { purge: true });
  await expect(row(page, bob.address)).toBeHidden();
  await act(page, carol.address, "Purge");
  await fill(page, {}, "Purge");
  await expect(row(page, carol.address)).toBeHidden();
});

test("a retention rule is saved only after its dry run", async ({ page, server, alice }) => {
  await server.command(["domain", "add", "tidy.test"]);
  const user = await server.addAccount("user", "tidy.test");
  const [old = ""] = await receive(server, user, ["Old", "Kept"]);
  await move(server, user, old, await byRole(server, user, "trash"));
  await openConsole(page, server, alice, "#/domains/tidy.test");
  const dryRun = ["retention", "set", "tidy.test", "trash", "1s", "--dry-run"];
  await expect.poll(() => server.command(dryRun)).toContain(user.address);

  const [rules, dialog] = [page.getByRole("region", { name: "Retention rules" }), page.getByRole("dialog")];
  async function preview(days: number): Promise<void> {
    await rules.getByRole("button", { name: "Add rule" }).click();
    await dialog.getByLabel("Days in the folder").fill(String(days));
    await dialog.getByRole("button", { name: "Preview" }).click();
  }
  await preview(1 / 86_400);
  await expect(dialog).toContainText("would delete now: 1 (");
  await expect(dialog).toContainText(user.address);
  await inspect(page, "retention-preview");
  await fill(page, {}, "Cancel");
  expect(await server.command(["retention", "list"])).not.toContain("tidy.test");

  await preview(30);
  await expect(dialog).toContainText("would delete nothing now");
  await fill(page, {}, "Save the rule");
  await expect(row(page, "Trash")).toContainText("30 days");
  await act(page, "Trash", "Remove");
  await fill(page, {}, "Remove");
  await expect(rules).toContainText("This domain has no rules");
  expect(await emails(server, user)).toHaveLength(2);
});
