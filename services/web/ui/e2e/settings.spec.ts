import type { Page } from "@playwright/test";
import { emailsIn, field } from "./composer";
import { deliver, expect, expectAccessible, logIn, screenshots, test, until } from "./harness";
import { button } from "./mailbox";
import { totp } from "./totp";

const dialog = (page: Page) => page.locator("dialog");
const label = (page: Page, name: string) => page.getByLabel(name, { exact: true });
const open = (page: Page, name: string) => page.getByRole("link", { name, exact: true }).click();

async function inspect(page: Page, name: string): Promise<void> {
  await expectAccessible(page);
  await screenshots(page, name);
}

async function submit(page: Page, name: string): Promise<void> {
  await button(dialog(page), name).click();
  await expect(dialog(page)).toBeHidden();
}

test("a filter moves a message, and a hand-written script keeps running", async ({ page, server, alice }) => {
  const source = 'require "imap4flags";\r\nif header :contains "subject" "urgent" { addflag "\\\\Flagged"; }\r\n';
  await server.jmap(alice, "Mailbox/set", { create: { m: { name: 'Caffè "Roma"' } } });
  await logIn(page, alice, "/#/settings/filters");
  await button(page, "Add script").click();
  await label(page, "Name").fill("mine");
  await label(page, "Script").fill("keep;\nnonsense;");
  await button(page, "Save").click();
  await expect(page.getByRole("alert")).toContainText("line 2");
  await inspect(page, "script");
  await label(page, "Script").fill(source);
  await submit(page, "Save");

  await button(page, "Add filter").click();
  await label(page, "Name").fill("Orders");
  await label(page, "Text").fill("shop.test");
  await button(page, "Add condition").click();
  await label(page, "Field").last().selectOption("Subject");
  await label(page, "Comparison").last().selectOption("starts with");
  await label(page, "Text").last().fill('È "*" \\');
  await label(page, "Move to").selectOption('Caffè "Roma"');
  await page.getByLabel("Skip the remaining filters").uncheck();
  await inspect(page, "filter");
  await submit(page, "Save");
  // A later filter marks the moved message. Its text is no Sieve variable.
  await button(page, "Add filter").click();
  await label(page, "Comparison").selectOption("lacks");
  await label(page, "Text").fill(`\${nothing}`);
  await label(page, "Mark as read").check();
  await submit(page, "Save");
  await expect(page.getByText("Your script “mine” runs first")).toBeVisible();
  await inspect(page, "filters");
  expect(await server.command(["sieve", "get", alice.address, "mine"])).toBe(source);

  const send = (subject: string) => deliver(server, alice, { from: "orders@shop.test", subject });
  await send('è "*" \\ urgent');
  await send('è "other" \\');
  const moved = await until("the filter", async () => (await emailsIn(server, alice, 'Caffè "Roma"'))[0]);
  expect(moved).toMatchObject({ subject: 'è "*" \\ urgent', keywords: { $seen: true, $flagged: true } });
  await until("the other message", async () => (await emailsIn(server, alice, "inbox")).length === 1);

  await label(page, "Use Orders").uncheck();
  await until("the change", async () => !(await server.command(["sieve", "get", alice.address])).includes("fileinto"));
});

test("preferences, the signature and the vacation reply are stored", async ({ page, server, alice }) => {
  await logIn(page, alice, "/#/settings/vacation");
  await label(page, "Send a vacation reply").check();
  await label(page, "Ends").fill("2099-01-07T09:00");
  await label(page, "Message").fill("Back in January.");
  await inspect(page, "vacation");
  await button(page, "Save").click();
  await expect(page.getByText("Saved.")).toBeVisible();
  expect((await server.jmap(alice, "VacationResponse/get")).list).toMatchObject([
    { isEnabled: true, toDate: "2099-01-07T09:00:00Z", textBody: "Back in January." },
  ]);

  await open(page, "Identities");
  await button(page, `Edit ${alice.address}`).click();
  await label(page, "Your name").fill("Alice");
  await label(page, "Signature").pressSequentially("Alice <b>\n");
  await button(page, "Link").click();
  await label(page, "Web or email address").fill("example.org");
  await button(page, "Insert").click();
  await expect(label(page, "Signature").getByRole("link")).toHaveAttribute("href", "https://example.org");
  await inspect(page, "identity");
  await submit(page, "Save");
  await button(page, "Add identity").click();
  await label(page, "Your name").fill("Sales");
  await label(page, "Email address").fill(alice.address);
  await label(page, "Bcc").fill("archive@remote.test");
  await label(page, "Signature").pressSequentially("The sales desk");
  await submit(page, "Save");
  await inspect(page, "identities");

  await button(page, "Compose").click();
  await expect(field(page, "Message")).toContainText("Alice <b>");
  await field(page, "From").selectOption({ index: 1 });
  await expect(field(page, "Message")).toHaveText("-- The sales desk");
  await expect(page.locator(".recipient")).toHaveText("archive@remote.test");
  await button(page, "Discard draft").click();

  await open(page, "General");
  await expect(label(page, "Language")).toHaveAccessibleDescription(/translated by a language model/);
  const picker = page.getByRole("combobox").filter({ hasText: "Deutsch" });
  const scripts: Promise<string>[] = [];
  page.on("response", (response) => response.url().endsWith(".js") && scripts.push(response.text()));
  /** The word for "Save" of each catalogue that has loaded. */
  const loaded = async (): Promise<string[]> =>
    (await Promise.all(scripts)).flatMap((text) => /\bsave:"(\w+)"/.exec(text)?.[1] ?? []);
  for (const [language, name, catalogues] of [
    ["Deutsch", "Einstellungen", ["Speichern"]],
    ["English", "Settings", []],
    ["Español", "Configuración", ["Guardar"]],
    ["Français", "Paramètres", ["Enregistrer"]],
    ["Italiano", "Impostazioni", ["Salva"]],
  ] as const) {
    scripts.length = 0;
    await picker.selectOption(language);
    await expect(page.getByRole("heading", { name, exact: true })).toBeVisible();
    expect(await loaded()).toEqual(catalogues);
  }
  await inspect(page, "general");
  await until("the language", async () => (await server.jmap(alice, "Preferences/get")).list[0].language === "it");
  // The choice goes before the browser's language.
  const next = await page.request.get("/", { headers: { "accept-language": "de" } });
  expect(await next.text()).toMatch(/<html lang="it">.*"modulepreload"/s);
});

test("with TOTP, a login takes a code and a mail client an app password", async ({ page, context, server, alice }) => {
  await logIn(page, alice, "/#/settings/security");
  await button(page, "Change password").click();
  const password = "a much longer password";
  await label(page, "Current password").fill(alice.password);
  await label(page, "New password").fill(password);
  await label(page, "Repeat the new password").fill(password);
  await submit(page, "Change password");

  await button(page, "Set up").click();
  await label(page, "Current password").fill(password);
  await button(page, "Continue").click();
  await expect(label(page, "QR code")).toBeVisible();
  await inspect(page, "totp");
  await label(page, "Verification code").fill(totp((await dialog(page).locator("pre").innerText()).replace(/\s/g, "")));
  await button(page, "Turn on").click();
  await expect(dialog(page).getByRole("heading")).toHaveText("Recovery codes");
  const codes = (await dialog(page).locator("pre").innerText()).split("\n");
  expect(codes).toHaveLength(10);
  await inspect(page, "recovery-codes");
  await submit(page, "Done");

  await context.clearCookies();
  await page.reload();
  await label(page, "Email address").fill(alice.address);
  await label(page, "Password").fill(password);
  await button(page, "Log in").click();
  await label(page, "Verification code").fill(codes[0] ?? "");
  await button(page, "Log in").click();
  await expect(page.getByText("Recovery codes left: 9")).toBeVisible();
  await expect(button(page, "Log out all others")).toBeVisible();
  await inspect(page, "security");
  await button(page, "Log out all others").click();
  await expect(page.getByRole("region", { name: "Sessions" }).getByRole("listitem")).toHaveCount(1);

  await open(page, "Apps");
  async function create(add: string, name: string): Promise<string> {
    await button(page, add).click();
    await label(page, "Name").fill(name);
    await label(page, "Current password").fill(password);
    await button(page, "Create").click();
    const secret = await dialog(page).locator("pre").innerText();
    await submit(page, "Done");
    return secret;
  }
  const appPassword = await create("Add app password", "Phone");
  const token = await create("Add token", "Backup script");
  await inspect(page, "apps");
  const send = (password: string) =>
    server.submit({ ...alice, password }, [alice.address], `From: ${alice.address}\n\nHi`);
  await expect(send(password)).rejects.toThrow("535");
  expect(await send(appPassword)).toMatch(/^250/);
  const statusWithToken = async () =>
    (await fetch(`${server.url}/.well-known/jmap`, { headers: { Authorization: `Bearer ${token}` } })).status;
  expect(await statusWithToken()).toBe(200);
  await button(page, "Revoke Backup script").click();
  await submit(page, "Revoke");
  await until("the revocation", async () => (await statusWithToken()) === 401);
});
