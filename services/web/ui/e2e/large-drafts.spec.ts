import { composer, emailsIn, field, status, write } from "./composer";
import { expect, logIn, test } from "./harness";
import { button, item } from "./mailbox";

test("typing rarely stores a large attachment again, and loses no text", async ({ page, server, alice, bob }) => {
  let saves = 0;
  page.on("request", (request) => {
    if (request.postData()?.includes('"create":{"draft"')) saves++;
  });
  await page.clock.install();
  await logIn(page, alice);
  await write(page, bob.address, "Large", "One");
  await expect(status(page)).toHaveText("Saved");
  // Automatic saves are then 50 seconds apart.
  const file = { name: "large.bin", mimeType: "application/octet-stream", buffer: Buffer.alloc(5_000_000) };
  await composer(page).locator("input[type=file]").first().setInputFiles(file);
  await expect(composer(page).getByRole("link", { name: "large.bin" })).toBeVisible();
  // A new attachment does not wait that long.
  await page.clock.fastForward(7000);
  await expect(status(page)).toHaveText("Saved");

  const before = saves;
  await field(page, "Message").focus();
  await page.keyboard.type(" two");
  await page.clock.fastForward(21_000);
  await page.keyboard.type(" three");
  await expect(status(page)).toHaveText("Saved on this device");
  expect(saves).toBe(before);

  await page.reload();
  await expect(field(page, "Message")).toContainText("One two three");
  await field(page, "Subject").fill("Larger");
  await button(page, "Account").click();
  await item(page, "Log out").click();
  await expect(page.getByLabel("Email address")).toBeVisible();
  expect(await emailsIn(server, alice, "drafts")).toMatchObject([
    { subject: "Larger", text: expect.stringMatching(/One\stwo\sthree/), attachments: [{ size: 5_000_000 }] },
  ]);
});
