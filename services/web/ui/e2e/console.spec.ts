import { write } from "./composer";
import { compose, deliver, expect, logIn, test } from "./harness";
import { act, fill, go, inspect, openConsole, row } from "./operator";

const MARKUP = "<img src=x onerror=alert(1)>";

test("the operator watches a message arrive and opens its timeline", async ({ page, server, alice, bob }) => {
  await openConsole(page, server, alice, `#/messages?to=${bob.address}`);
  await expect(page.getByText("Nothing found.")).toBeVisible();
  await server.submit(alice, [bob.address], compose({ from: alice.address, to: bob.address, subject: "Lunch" }));
  await expect(row(page, bob.address)).toContainText("Delivered");
  await inspect(page, "messages");

  const [past = "", future = ""] = await page.evaluate(() =>
    [-2, 2].map((days) => new Date(Date.now() + days * 86_400_000).toLocaleDateString("sv")),
  );
  for (const [state, last, count] of [
    ["Delivered", past, 0],
    ["Any", future, 1],
    ["Bounced", future, 0],
    ["Delivered", future, 1],
  ] as const) {
    await page.getByLabel("State", { exact: true }).selectOption(state);
    await page.getByLabel("First day").fill(past);
    await page.getByLabel("Last day").fill(last);
    await page.getByRole("button", { name: "Search" }).click();
    await expect(count ? row(page, bob.address) : page.getByText("Nothing found.")).toBeVisible();
  }
  await page.getByLabel("To (address or part)").fill(bob.address.slice(1, -5).toUpperCase());
  await page.keyboard.press("Enter");
  await expect(page.getByText("These addresses contain your text.")).toBeVisible();
  await inspect(page, "messages-partial");
  await row(page, bob.address).getByRole("link").click();
  await expect(page.getByRole("list", { name: "Timeline" })).toContainText(/Accepted.*Delivered.*Delay\d/);
  await expect(page.getByRole("link", { name: "Jaeger" })).toHaveAttribute(
    "href",
    /^http:\/\/jaeger\.test\/trace\/\w{32}$/,
  );
  await expect(page.getByRole("link", { name: /^[0-9a-f]{32}$/ })).toHaveAttribute("href", /jaeger\.test\/trace/);
  await expect(page.getByText("Held for")).toBeHidden();
  await inspect(page, "timeline");
  await go(page, "Overview");
  await expect(page.getByRole("table", { name: "Mail flow" }).getByRole("rowheader").first()).toBeAttached();
  await expect(page.getByRole("link", { name: "Healthy" })).toBeVisible();
  await inspect(page, "overview");
});

test("the timeline of a message from web mail names the undo hold", async ({ page, server, alice, bob }) => {
  await logIn(page, alice);
  await write(page, bob.address, "Lunch");
  await page.getByRole("button", { name: "Send", exact: true }).click();
  await expect(page.getByRole("button", { name: "Undo", exact: true })).toBeVisible();
  await openConsole(page, server, alice, `#/messages?to=${bob.address}`);
  await row(page, bob.address).getByRole("link").click();
  await expect(page.getByRole("list", { name: "Timeline" })).toContainText(/Accepted.*Held for undo send until \d/);
  await inspect(page, "timeline-held");

  const [found] = JSON.parse(await server.command(["trace", "--to", bob.address, "--json"]));
  const [{ hold, held_until: until }] = found.events;
  expect(hold).toBe("undo");
  for (const words of [[found.queue_id], ["--to", bob.address]]) {
    expect(await server.command(["trace", ...words])).toContain(`held for undo send until ${until.slice(0, 19)}`);
  }
});

test("deferred mail is held, released, retried and removed", async ({ page, server, alice }) => {
  const [slow, stuck] = [`slow.${Date.now()}@remote.test`, `stuck.${Date.now()}@remote.test`];
  for (const to of [slow, stuck]) {
    server.remote.replies.set(to, `451 4.7.1 Try later ${MARKUP}`);
    await server.submit(alice, [to], compose({ from: alice.address, to, subject: "Offer" }));
  }
  await page.route("/api/admin/queue/sites", async (route) => {
    const json = await (await route.fetch()).json();
    json.sites.push({ name: "mx.idle.test", waiting: 0, running: 0, reasons: [], deferredDomains: [] });
    await route.fulfill({ json });
  });
  await openConsole(page, server, alice, `#/queue?sender=${alice.address}`);
  for (const to of [slow, stuck]) await expect(row(page, to)).toContainText(MARKUP);
  const sites = page.getByRole("table", { name: "Sites", exact: true });
  // Other tests may have left deferred mail.
  await sites.getByRole("link", { name: /^remote\.test: [2-9]$/ }).click();
  await expect(page.locator(".idle-sites:not([open])")).toContainText("mx.idle.test");
  await expect(page.getByRole("heading", { level: 2 })).toHaveText(["Messages", "Sites"]);
  await expect(page.getByRole("list", { name: "Mail flow" }).locator("[aria-current]")).toHaveText("Queue");
  await page.unrouteAll({ behavior: "wait" });
  await inspect(page, "queue");
  await act(page, "remote.test", "Hold");
  await expect(row(page, slow)).toContainText("Held");
  await act(page, "remote.test", "Release");
  await expect(row(page, slow)).not.toContainText("Held");

  await page.getByLabel("Last reply contains").fill("Try later");
  await page.keyboard.press("Enter");
  await row(page, stuck).getByRole("button").click();
  await page.getByRole("menuitem", { name: "Remove" }).click();
  const removal = page.waitForRequest((it) => it.url().endsWith("/queue/remove"));
  await fill(page, {}, "Remove");
  // The recipients that the search hides stay.
  expect((await removal).postDataJSON()).toMatchObject({ reply: "Try later" });
  await expect(row(page, stuck)).toBeHidden();
  // The release has started an attempt. A retry during that attempt has no effect.
  await expect(row(page, slow)).toContainText("Attempts: 2.");
  server.remote.replies.delete(slow);
  await act(page, "remote.test", "Retry now");
  await expect.poll(() => server.remote.received.flatMap(({ to }) => to)).toContain(slow);
});

test("domains, accounts and aliases are managed and audited", async ({ page, server, alice }) => {
  await openConsole(page, server, alice, "#/domains");
  await page.getByRole("link", { name: "example.org", exact: true }).click();
  await expect(row(page, "MX example.org")).toContainText("Published");
  await expect(row(page, "_dmarc")).toContainText("Missing");
  await inspect(page, "domain");
  await go(page, "Domains");
  await page.getByRole("button", { name: "Add domain" }).click();
  await fill(page, { Domain: "added.test" }, "Add");
  await expect(page.getByRole("table", { name: "DKIM keys" })).toContainText("Active");

  await go(page, "Accounts");
  await page.getByRole("button", { name: "Add account" }).click();
  await fill(page, { "Email address": "office@added.test", Password: "a long password" }, "Add");
  await page.getByRole("searchbox").fill("@added.test");
  await page.keyboard.press("Enter");
  await act(page, "office@added.test", "Set quota");
  await inspect(page, "quota");
  await fill(page, { "Storage in GiB": "2" }, "Save");
  await expect(row(page, "office@added.test")).toContainText("0 B of 2 GiB");
  await act(page, "office@added.test", "Set sending limits");
  await fill(page, { "Remote recipients per day": "50" }, "Save");
  await expect(async () => {
    await page.keyboard.press("Escape");
    await act(page, "office@added.test", "Set sending limits");
    await expect(page.getByLabel("Remote recipients per day")).toHaveValue("50", { timeout: 1000 });
  }).toPass();
  await page.keyboard.press("Escape");
  await inspect(page, "accounts");

  await go(page, "Aliases");
  await page.getByRole("button", { name: "Add alias" }).click();
  await fill(page, { Address: "info@added.test", Targets: "office@added.test" }, "Add");
  await expect(row(page, "info@added.test")).toContainText("office@added.test");
  await act(page, "info@added.test", "Remove");
  await fill(page, {}, "Remove");
  await expect(row(page, "info@added.test")).toBeHidden();

  await go(page, "Audit log");
  await expect(row(page, "SetQuota").first()).toContainText(alice.address);
  await inspect(page, "audit");
});

test("adding an alias does not replace one that is spelled differently", async ({ page, server, alice, bob }) => {
  await server.command(["domain", "add", "xn--bcher-kva.test"]);
  await openConsole(page, server, alice, "#/aliases?q=bcher");
  await page.getByRole("button", { name: "Add alias" }).click();
  await fill(page, { Address: "info@xn--bcher-kva.test", Targets: alice.address }, "Add");
  await page.getByRole("button", { name: "Add alias" }).click();
  const dialog = page.getByRole("dialog");
  await dialog.getByLabel("Address", { exact: true }).fill("Info@bücher.test");
  await dialog.getByLabel("Targets", { exact: true }).fill(bob.address);
  await dialog.getByRole("button", { name: "Add", exact: true }).click();
  await expect(dialog).toContainText("This alias exists already.");
});

test("adding an administrator does not replace a grant", async ({ page, server, alice }) => {
  await openConsole(page, server, alice, "#/administrators");
  await page.getByRole("button", { name: "Add administrator" }).click();
  const dialog = page.getByRole("dialog");
  await dialog.getByLabel("Email address", { exact: true }).fill(alice.address.toUpperCase());
  await dialog.getByLabel("Domains", { exact: true }).fill("example.org");
  await dialog.getByRole("button", { name: "Add", exact: true }).click();
  await expect(dialog).toContainText("This account is an administrator already.");
});

test("reports, the cluster, backups and tokens are shown", async ({ page, server, alice }) => {
  const day = Math.floor(Date.now() / 86_400_000) * 86_400 - 86_400;
  const record = (ip: string, count: number, result: string): string =>
    `<record><row><source_ip>${ip}</source_ip><count>${count}</count><policy_evaluated><disposition>none</disposition>
     <dkim>${result}</dkim><spf>${result}</spf></policy_evaluated></row>
     <identifiers><header_from>example.org</header_from></identifiers></record>`;
  const content = `<?xml version="1.0"?><feedback><report_metadata><org_name><![CDATA[${MARKUP}]]></org_name>
    <email>dmarc@shop.test</email><report_id>1</report_id><date_range><begin>${day}</begin><end>${day + 86_399}</end></date_range>
    </report_metadata><policy_published><domain>example.org</domain><p>none</p></policy_published>
    ${record("192.0.2.1", 40, "pass")}${record("198.51.100.7", 3, "fail")}</feedback>`;
  const files = [{ name: "report.xml", type: "text/xml", content }];
  await deliver(
    server,
    { ...alice, address: "postmaster@example.org" },
    { from: "dmarc@shop.test", subject: "Report", files },
  );

  await openConsole(page, server, alice, "#/reports");
  await expect(page.getByText("Passed (40)").first()).toBeVisible();
  await expect(row(page, MARKUP)).toBeVisible();
  await inspect(page, "reports");
  await go(page, "Cluster");
  await expect(row(page, "0 (directory)")).toContainText("Healthy");
  await expect(page.getByText(/^all \d+ serving, no spare$/)).toBeVisible();
  await inspect(page, "cluster");
  await go(page, "Backups");
  await expect(page.getByText("No backup has been recorded.")).toBeVisible();

  await go(page, "API");
  await page.getByRole("button", { name: "New token" }).click();
  await fill(page, { Name: "provisioning", "Your password": alice.password }, "Add");
  const token = await page.getByRole("status").locator("code").textContent();
  const response = await fetch(`${server.url}/api/admin/me`, { headers: { Authorization: `Bearer ${token}` } });
  expect((await response.json()).address).toBe(alice.address);
  await inspect(page, "api");
});

test("a user is refused, and a domain administrator sees one domain", async ({ page, server, alice, bob }) => {
  await logIn(page, bob, "/admin");
  await expect(page.getByRole("heading")).toHaveText(`${bob.address} is not an administrator.`);

  await server.command(["domain", "add", "own.test"]);
  const owner = await server.addAccount("owner", "own.test");
  await openConsole(page, server, alice, "#/administrators");
  await page.getByRole("button", { name: "Add administrator" }).click();
  await fill(page, { "Email address": owner.address, Domains: "own.test" }, "Add");
  await inspect(page, "administrators");

  await logIn(page, owner, "/admin");
  await expect(page.getByRole("navigation")).not.toContainText("Cluster");
  for (const name of ["Domains", "Accounts", "Administrators", "Audit log"]) {
    await go(page, name);
    await expect(page.getByRole("table")).toContainText("own.test");
    await expect(page.getByRole("main")).not.toContainText("example.org");
  }
  await page.getByRole("button", { name: "Your account" }).click();
  await page.getByRole("menuitem", { name: "Italiano" }).click();
  await expect(page.getByRole("heading", { level: 1 })).toHaveText("Registro di audit");
});
