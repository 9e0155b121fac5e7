import { BODY_ARGUMENTS, type Body, textsOf } from "../src/settings/filters/body";
import { matches, propertiesOf } from "../src/settings/filters/matching";
import { type Condition, generate, type Rule } from "../src/settings/filters/sieve";
import { composer, emailsIn, field } from "./composer";
import { type Account, deliver, expect, expectAccessible, logIn, type Postino, screenshots, test } from "./harness";
import { button, item, row, rows } from "./mailbox";

const KIM = "Kim Müller <kim@remote.test>";

const subjects = async (server: Postino, account: Account, mailbox: string): Promise<string[]> =>
  (await emailsIn(server, account, mailbox)).map(({ subject }) => subject).sort();

test("the sender's card, an attached vCard, and suggestions from mail", async ({ page, server, alice }) => {
  const content = "BEGIN:VCARD\r\nVERSION:3.0\r\nFN:Lee Park\r\nEMAIL:lee@shop.test\r\nEND:VCARD\r\n";
  const files = [{ name: "lee.vcf", type: "application/octet-stream", content }];
  await deliver(server, alice, { from: KIM, subject: "Introduction", files });
  for (const subject of ["One", "Two"]) await deliver(server, alice, { from: "Ana Ruiz <ar@remote.test>", subject });
  await deliver(server, alice, { from: "noreply@remote.test", subject: "Receipt" });
  await expect.poll(() => subjects(server, alice, "inbox")).toHaveLength(4);
  const { list: boxes } = await server.jmap(alice, "Mailbox/get");
  const idOf = (role: string): string => boxes.find((box: { role: string }) => box.role === role).id;
  await server.jmap(alice, "Email/set", {
    create: {
      sent: { mailboxIds: { [idOf("sent")]: true }, to: [{ email: "zoe@remote.test" }] },
      junk: { mailboxIds: { [idOf("junk")]: true }, from: [{ name: "Ana Ruiz", email: "fake@remote.test" }] },
    },
  });
  await logIn(page, alice);
  await row(page, "Introduction").click();
  const card = page.getByRole("dialog", { name: "Kim Müller" });

  await page.locator(".message-sender").click();
  await expect(button(card, "Add to my contacts")).toBeEnabled();
  await expectAccessible(page);
  await screenshots(page, "sender");
  await button(card, "Write a message").click();
  await expect(composer(page).locator(".recipient")).toHaveText(["Kim Müllerkim@remote.test"]);
  const options = composer(page).getByRole("listbox").getByRole("option");
  await field(page, "To").fill("ruiz");
  await expect(options).toHaveText(["Ana Ruiz ar@remote.test"]);
  await field(page, "To").fill("@remote");
  await expect(options).toHaveText(["zoe@remote.test", "Ana Ruiz ar@remote.test"]);
  await page.keyboard.press("Enter");
  await button(page, "Save and close").click();

  await button(page, "Add lee.vcf to my contacts").click();
  await button(page, "Import").click();
  await expect(page.getByText("Added: 1.")).toBeVisible();
  await button(page, "Message actions").click();
  await item(page, "About the sender").click();
  await button(card, "Add to my contacts").click();
  await button(card, "Open contact").click();
  await expect(page.getByRole("article", { name: "Contact" })).toContainText("kim@remote.test");
  await expect(page.locator(".contact-row")).toHaveText([/Kim Müller/, /Lee Park/]);

  await page.goBack();
  await page.locator(".message-sender").click();
  await button(card, "Show mail from this sender").click();
  await expect(rows(page)).toHaveText([/Introduction/]);
});

test("a filter from a message also files existing mail, and forwards none", async ({ page, server, alice, bob }) => {
  const { created } = await server.jmap(alice, "Mailbox/set", { create: { m: { name: "Kim" } } });
  const html = "<p>Caf&eacute; &amp;&nbsp;<b>bar</b> &copy1 R&D";
  await deliver(server, alice, { from: "joakim@remote.test", subject: "Other", html });
  await deliver(server, alice, { from: KIM, subject: "Recent" });
  await expect.poll(() => subjects(server, alice, "inbox")).toHaveLength(2);
  const [{ mailboxIds }] = await emailsIn(server, alice, "inbox");
  // The oldest is on the second page.
  const old = Array.from({ length: 200 }, (_, at) => ({
    mailboxIds,
    subject: at ? "Filler" : "Oldest",
    from: [{ email: at ? "ana@remote.test" : "KIM@remote.test" }],
    receivedAt: `${at ? 2021 : 2020}-01-01T00:00:00Z`,
  }));
  await server.jmap(alice, "Email/set", { create: Object.fromEntries(old.map((email, at) => [`e${at}`, email])) });
  await logIn(page, alice);
  await row(page, "Recent").click();
  await button(page, "Message actions").click();
  await item(page, "Filter messages like this").click();
  const dialog = page.getByRole("dialog");
  await expect(dialog.getByLabel("Text", { exact: true })).toHaveValue("kim@remote.test");
  await dialog.getByLabel("Move to").selectOption("Kim");
  await dialog.getByLabel("Forward a copy to").fill(bob.address);
  await dialog.getByLabel("Star").check();
  await dialog.getByLabel("Add label").fill("A/B");
  await dialog.getByLabel("Also apply to existing mail").check();
  await button(dialog, "Save").click();
  await expect(dialog.getByRole("status")).toHaveText("Matching messages: 2 of 202.");
  await screenshots(page, "existing");
  expect(await subjects(server, alice, "Kim")).toEqual([]);
  await button(dialog, "Apply").click();
  await expect(dialog).toHaveCount(0);
  const filed = { mailboxIds: { [created.m.id]: true }, keywords: { $flagged: true, "a/b": true } };
  expect(await emailsIn(server, alice, "Kim")).toMatchObject([filed, filed]);
  await expect(page.getByRole("list", { name: "Labels" }).getByRole("link")).toHaveText(["A/B"]);

  await deliver(server, alice, { from: KIM, subject: "New" });
  await expect.poll(() => subjects(server, alice, "Kim")).toEqual(["New", "Oldest", "Recent"]);
  await expect.poll(() => subjects(server, bob, "inbox")).toEqual(["New"]);

  await page.evaluate("location.hash = '#/settings/filters'");
  await button(page, "Add filter").click();
  await dialog.getByRole("combobox").filter({ hasText: "Subject" }).selectOption("body");
  await dialog.getByLabel("Text", { exact: true }).fill("café & bar ©1 R&D");
  await dialog.getByLabel("Star").check();
  await dialog.getByLabel("Also apply to existing mail").check();
  await button(dialog, "Save").click();
  await expect(dialog.getByRole("status")).toHaveText("Matching messages: 1 of 200.");
  await expect(dialog).not.toContainText("Skipped");
});

test("a condition matches the same stored messages as its Sieve test does on delivery", async ({ server, alice }) => {
  const table: [Condition["field"], Condition["match"], string][] = [
    ["from", "is", "KIM@remote.test"],
    ["from", "isNot", "kim@remote.test"],
    ["from", "starts", "kim"],
    ["from", "contains", "MÜLLER <kim"],
    ["from", "contains", "muller"],
    ["to", "ends", "@far.test"],
    ["to", "is", "a b@far.test"],
    ["to", "contains", '"Park, Lee" (sales)'],
    ["subject", "contains", "cafe"],
    ["subject", "contains", "café"],
    ["subject", "is", "große STRASSE, CAFÉ 50% * off"],
    ["subject", "ends", "* off"],
    ["subject", "lacks", "menu cafe"],
    ["list", "contains", "<dev.far.test>"],
    ["list", "lacks", "dev"],
    ["header", "is", "one two"],
    ["header", "is", "grün"],
    ["size", "over", "8"],
    ["size", "under", "8"],
    ["body", "contains", "TOTAL due: 5 € <now> &#65x"],
    ["body", "contains", "GRÜSSE"],
    ["body", "contains", "two  spaces"],
    ["body", "contains", "in a file"],
    ["body", "contains", "enclosed text"],
    ["body", "lacks", "unseen"],
    ["body", "lacks", "wrapped line"],
  ];
  const actions = { markRead: false, star: false, forwardTo: "", discard: false, stop: false };
  const rules = table.map(([field, match, value], at): Rule => {
    const conditions = [{ field, header: "X-Tag", match, value }];
    return {
      name: `${field} ${match} ${value}`,
      isEnabled: true,
      join: "all",
      conditions,
      moveTo: `M${at}`,
      ...actions,
    };
  });
  const create = Object.fromEntries(rules.map(({ moveTo }) => [moveTo, { name: moveTo }]));
  const { created } = await server.jmap(alice, "Mailbox/set", { create });
  const headers = { Authorization: `Basic ${btoa(`${alice.address}:${alice.password}`)}` };
  const { accountId } = await server.jmap(alice, "SieveScript/get");
  const body = generate({ include: null, rules });
  const uploaded = await fetch(`${server.url}/jmap/upload/${accountId}`, { method: "POST", headers, body });
  const script = { name: "table", blobId: ((await uploaded.json()) as { blobId: string }).blobId };
  await server.jmap(alice, "SieveScript/set", { create: { script }, onSuccessActivateScript: "#script" });

  const html = `<title>unseen</title><STYLE a=">">unseen</style ><!-- > unseen --><!--><?unseen?><script>"<p>unseen"</script>
    <p title='> unseen' a=b"c>To<b>tal</b></P>due:&#160; 5<br/>&#128; &#x3c;now> &#65x two  spaces wrapped\nline <a b="unseen`;
  const files = [
    { name: "a.csv", type: "text/csv; charset=iso-8859-1", content: Buffer.from("Grüße in a file", "latin1") },
    { name: "a.bin", type: "application/octet-stream", content: "unseen" },
  ];
  const messages = [
    { from: KIM, subject: "Markup", html },
    { from: KIM, subject: "Files", text: "two  spaces wrapped\r\nline", files },
    { from: KIM, subject: "Große Straße, Café 50% * off", cc: '"Park, Lee" (sales) <lee@far.test>' },
    { from: "joakim@remote.test", subject: "cafe menu", headers: ["X-Tag: first", "X-Tag: One\r\n\ttwo "] },
    { from: "kim@remote.test.example", subject: "menu cafe", cc: 'Team: "a b"@far.test;', text: "x".repeat(9000) },
    {
      from: "muller@remote.test",
      subject: "Cafe\u0301",
      headers: ["List-Id: Dev <dev.far.test>", "X-Tag: =?utf-8?q?gr=C3?= =?UTF-8?Q?=BCn?="],
    },
  ];
  for (const message of messages) await deliver(server, alice, message);
  const enclosing = `From: kim@remote.test\r\nContent-Type: message/rfc822\r\n\r\nSubject: unseen\r\n\r\nEnclosed text\r\n`;
  await server.deliver({ from: "kim@remote.test", to: [alice.address] }, enclosing);
  const properties = [
    "mailboxIds",
    ...BODY_ARGUMENTS.properties,
    ...new Set(rules.flatMap(({ conditions }) => conditions.flatMap(propertiesOf))),
  ];
  const stored = async (): Promise<(Body & { mailboxIds: Record<string, true> })[]> => {
    const { ids } = await server.jmap(alice, "Email/query");
    return (await server.jmap(alice, "Email/get", { ...BODY_ARGUMENTS, ids, properties })).list;
  };
  await expect.poll(stored).toHaveLength(messages.length + 1);
  const emails = await stored();
  const parse = async (blobId: string): Promise<Body> =>
    (await server.jmap(alice, "Email/parse", { ...BODY_ARGUMENTS, blobIds: [blobId] })).parsed[blobId];
  const bodies = await Promise.all(emails.map((email) => textsOf(email, parse)));
  for (const rule of rules) {
    const filed = emails.map(({ mailboxIds }) => created[rule.moveTo].id in mailboxIds);
    expect(filed, rule.name).toContain(true);
    expect(
      emails.map((email, at) => matches(rule, email, bodies[at])),
      rule.name,
    ).toEqual(filed);
  }
});
