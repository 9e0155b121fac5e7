// Mail that is signed or encrypted.
import { execFileSync } from "node:child_process";
import { mkdirSync } from "node:fs";
import { composer, emailsIn, field, setUndo } from "./composer";
import { expect, logIn, png, test } from "./harness";
import { button, row, rows, search } from "./mailbox";

const ENTITY = `Content-Type: multipart/mixed; boundary=m

--m
Content-Type: multipart/related; boundary=r

--r
Content-Type: text/html

<p>The fee is refundable</p><img src="https://far.test/seal.png" alt="Seal">
--r
Content-Type: image/png
Content-Location: https://far.test/seal.png
Content-Transfer-Encoding: base64

${png(40, 20).toString("base64").replace(/.{76}/g, "$&\n")}
--r--
--m
Content-Type: text/csv
Content-Disposition: attachment; filename=fees.csv

fee,10
--m--
`;

test("signed mail is shown, found and forwarded without its signature", async ({ page, server, alice, bob }, info) => {
  mkdirSync(info.outputDir, { recursive: true });
  const openssl = (words: string, input = ""): string =>
    execFileSync("openssl", words.split(" "), { cwd: info.outputDir, input, stdio: "pipe", encoding: "utf8" });
  openssl("req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=test -keyout key -out cert");
  const from = "carla@remote.test";
  for (const [subject, options, input] of [
    ["Detached", "-sign -signer cert -inkey key -text", "No fee\n"],
    ["Opaque", "-sign -signer cert -inkey key -nodetach -stream", ENTITY],
    ["Sealed", "-encrypt -aes128 cert", ENTITY],
  ]) {
    const fields = `-from ${from} -to ${alice.address} -subject ${subject}`;
    const message = openssl(`cms ${fields} ${options}`, input);
    await server.deliver({ from, to: [alice.address] }, message.replace(/\r?\n/g, "\r\n"));
  }
  await setUndo(server, alice, 0);
  await logIn(page, alice);
  const message = page.locator(".message-content");

  await row(page, "Detached").getByRole("link").click();
  await expect(message).toContainText("No fee");
  await expect(message).toContainText("Signed, not verified");
  await expect(message.locator(".message-files")).toHaveCount(0);
  await expect(row(page, "Detached").getByLabel("Has attachments")).toHaveCount(0);

  await row(page, "Sealed").getByRole("link").click();
  await expect(message).toContainText("This message is encrypted");

  await search(page, "refundable");
  await expect(rows(page)).toHaveText([/Opaque/]);
  await row(page, "Opaque").getByRole("link").click();
  const frame = page.frameLocator(".html-body iframe");
  await expect(frame.locator("body")).toContainText("The fee is refundable");
  await expect(frame.getByAltText("Seal")).toHaveJSProperty("naturalWidth", 40);
  await expect(message).toContainText("Signed, not verified");
  await expect(message.locator(".images-notice")).toHaveCount(0);
  await expect(message.locator(".message-files a")).toHaveText([/fees\.csv/]);
  const file = await page.request.get((await message.locator(".message-files a").getAttribute("href")) ?? "");
  expect(await file.text()).toBe("fee,10");

  await button(page.locator(".answers"), "Forward").click();
  await expect(field(page, "Message")).toContainText("The fee is refundable");
  await field(page, "To").fill(bob.address);
  await button(composer(page), "Send").click();
  await expect.poll(() => emailsIn(server, bob, "inbox")).toHaveLength(1);
  const [{ html, attachments }] = await emailsIn(server, bob, "inbox");
  expect(attachments.map(({ type }: { type: string }) => type).sort()).toEqual(["image/png", "text/csv"]);
  expect(html).toContain('src="cid:');
  expect(html).not.toContain("far.test");
});
