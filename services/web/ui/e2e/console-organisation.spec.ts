import { expect, test } from "./harness";
import { BIND, startSlapd } from "./harness/slapd";
import { button } from "./mailbox";
import { act, fill, go, inspect, openConsole, row } from "./operator";

const MARKUP = "<img src=x onerror=alert(1)>";

test("an administrator gives a group a shared mailbox, and renames it", async ({ page, server, alice, bob }) => {
  await server.command(["domain", "add", "office.test"]);
  const [team, old, desk] = ["team@office.test", "help@office.test", "desk@office.test"];
  const [dialog, heading] = [page.getByRole("dialog"), page.getByRole("heading", { level: 1 })];
  await openConsole(page, server, alice, "#/groups");
  await button(page, "Add group").click();
  await dialog.getByLabel("Accepts mail from").selectOption("Named senders");
  await fill(
    page,
    { "Email address": team, "Display name": MARKUP, Members: "x@remote.test", "Named senders": alice.address },
    "Add",
  );
  await expect(page.locator(".facts")).toContainText(`${MARKUP}Accepts mail from${alice.address}`);
  await button(page, "Add members").click();
  await fill(page, { Members: bob.address }, "Add");
  await expect(row(page, bob.address)).toContainText("Account");
  await inspect(page, "group");
  await act(page, "x@remote.test", "Remove");
  await fill(page, {}, "Remove");
  await expect(row(page, "x@remote.test")).toHaveCount(0);

  await page.goto("/admin#/accounts?q=office.test");
  await button(page, "Add account").click();
  await dialog.getByLabel("Type").selectOption("shared");
  await fill(page, { "Email address": old, "Display name": "Help Desk" }, "Add");
  await expect(row(page, old)).toContainText("Help DeskShared mailbox");
  await act(page, old, "Rename");
  await fill(page, { "New address": desk }, "Rename");
  await expect(heading).toHaveText(desk);
  await expect(page.getByRole("region", { name: "Other addresses" })).toContainText(old);
  await button(page, "Add share").click();
  await dialog.getByLabel("Send as").check();
  await fill(page, { "Shared with": team }, "Add");
  const senders = async () => JSON.stringify(await server.jmap(bob, "Identity/get"));
  await expect.poll(senders).toContain(desk);

  await go(page, "Shares");
  await expect(row(page, desk)).toContainText("All foldersReadSend as");
  await inspect(page, "shares");
  await act(page, `${desk}: ${team}`, "Edit");
  await dialog.getByLabel("Access").selectOption("write");
  await dialog.getByLabel("Send as").uncheck();
  await fill(page, {}, "Save");
  await expect(row(page, desk)).toHaveText(/Read and change$/);
  await expect.poll(senders).not.toContain(desk);
  await act(page, `${desk}: ${team}`, "Remove");
  await fill(page, {}, "Remove");
  await expect(row(page, desk)).toHaveCount(0);
});

test("an administrator offboards a leaver after a preview", async ({ page, server, alice, bob }) => {
  const dialog = page.getByRole("dialog");
  await openConsole(page, server, alice, `#/accounts?q=${bob.address}`);
  await act(page, bob.address, "Offboard");
  await dialog.getByLabel("Colleague").fill(alice.address);
  await dialog.getByRole("button", { name: "Preview" }).click();
  await expect(dialog).toContainText("make it a shared mailbox");
  await dialog.getByRole("button", { name: "Offboard" }).click();
  await expect(dialog).toContainText("These steps were taken", { timeout: 30_000 });
  await page.keyboard.press("Escape");
  await expect(row(page, bob.address)).toContainText("Shared mailbox");
});

test("the console advises an organisation, which suspends a share until it is ended", async ({
  page,
  server,
  alice,
  bob,
}) => {
  const [domain, desk] = ["customer.test", "desk@customer.test"];
  await server.command(["domain", "add", domain]);
  await server.command(["account", "add", desk, "--shared"]);
  await server.command(["admin", "grant", bob.address, "--domain", domain]);
  await server.command(["share", "add", desk, bob.address, "--calendar", "default", "--rights", "read"]);
  await openConsole(page, server, alice, "#/domains");
  await page.getByRole("link", { name: "Separate them into organisations." }).click();
  await button(page, "Add organisation").click();
  await fill(page, { Name: "acme", Domains: domain }, "Add");
  await expect(row(page, "acme")).toContainText(domain);
  await expect(row(page, desk)).toContainText("Suspended");
  await inspect(page, "organisations");

  await go(page, "Shares");
  await expect(row(page, desk)).toContainText("SuspendedCalendar default");
  await go(page, "Organisations");
  await act(page, `${desk}: ${bob.address}`, "End");
  await fill(page, {}, "End");
  await expect(row(page, desk)).toHaveCount(0);
  await act(page, "acme", "Remove");
  await fill(page, {}, "Remove");
  await expect(row(page, "acme")).toHaveCount(0);
});

test("a directory is added, tried and synchronised, and its password never returns", async ({
  page,
  server,
  alice,
}, info) => {
  const [domain, user] = ["staff.test", "dora@staff.test"];
  await server.command(["domain", "add", domain]);
  const slapd = await startSlapd(info.outputPath("slapd"), user);
  const get = (path: string) => page.request.get(`/api/admin/${path}`);
  try {
    await openConsole(page, server, alice, "#/directories");
    await button(page, "Add directory").click();
    await page.getByText("Advanced").click();
    await page.getByLabel("Send passwords without TLS").check();
    await inspect(page, "directory-form");
    await fill(page, { Domain: domain, Servers: slapd.url, "Bind DN": BIND.dn, Password: BIND.password }, "Add");
    await button(page, "Dry run").click();
    await expect(row(page, user)).toContainText("Create account");
    await inspect(page, "directory");
    expect((await get(`accounts/${user}`)).status()).toBe(404);

    // The stored password stays if the field is left empty.
    await act(page, domain, "Edit");
    await fill(page, {}, "Save");
    await button(page, "Sync now").click();
    await expect(page.getByRole("heading", { name: "Last sync" })).toBeVisible();
    await expect(await get(`accounts/${user}`)).toBeOK();
    for (const path of ["directories", `directories/${domain}`, "audit?q=AddDirectory"]) {
      const answer = await (await get(path)).text();
      expect(answer).toContain(domain);
      expect(answer).not.toContain(BIND.password);
    }

    // A local password comes with a warning, and a way back.
    const [directory, source] = [page.url(), page.getByRole("region", { name: "Source" })];
    await page.goto(`/admin#/accounts/${user}`);
    await expect(source).toContainText("LDAP");
    await act(page, user, "Set permanent password");
    await expect(page.getByRole("dialog")).toContainText("This is an LDAP user");
    await fill(page, { Password: "heron cable tundra" }, "Save");
    await button(page, "Use the directory’s password").click();
    await fill(page, {}, "Use the directory’s password");
    await expect(source).not.toContainText("Local password");
    await page.goto(directory);
    await act(page, domain, "Remove");
    await fill(page, {}, "Remove");
    await expect(page.getByText("Nothing found.")).toBeVisible();
  } finally {
    await slapd.child.kill();
  }
});
