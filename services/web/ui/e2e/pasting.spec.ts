import { composer, emailsIn, field, setUndo, write } from "./composer";
import { expect, logIn, png, screenshots, test } from "./harness";
import { button, row } from "./mailbox";

/** As Excel copies it: the styles are in a sheet, and the fragment starts inside the table. */
const EXCEL = `<html><head><style><!--td { color: black; border: none; white-space: nowrap }
  .xl65 { font-weight: 700; border: .5pt solid windowtext; background: yellow } --></style></head><body>
  <table border=0 style="border-collapse:collapse"><!--StartFragment--><col width=90 span=2>
  <tr><td class=xl65 colspan=2>Costs</td></tr><tr><td>Rent</td><td align=right>900</td></tr><!--EndFragment--></table>`;
const SHEETS = '<table style="table-layout:fixed;width:0px"><tr><td>North</td><td></td><td>South</td></tr></table>';

test("pasted images and tables arrive in the text, and a missing file is pointed out", async ({
  page,
  server,
  alice,
  bob,
}) => {
  await setUndo(server, alice, 0);
  await logIn(page, alice);
  await write(page, bob.address, "Costs", "The figures are attached.");
  const editor = field(page, "Message");
  await button(composer(page), "Send").click();
  const question = page.getByRole("dialog", { name: "Send without an attachment?" });
  await expect(question).toContainText("You wrote “attached”");
  await screenshots(page, "reminder");
  await button(question, "Cancel").click();

  const bring = (type: "paste" | "drop", given: { html?: string; image?: Buffer }) =>
    editor.evaluate(
      (target, [type, html, bytes]) => {
        const data = new DataTransfer();
        if (html) for (const format of ["text/html", "text/plain"]) data.setData(format, html);
        if (bytes) data.items.add(new File([new Uint8Array(bytes)], `${type}.png`, { type: "image/png" }));
        const init = { bubbles: true, cancelable: true, clipboardData: data, dataTransfer: data };
        target.dispatchEvent(type === "paste" ? new ClipboardEvent(type, init) : new DragEvent(type, init));
      },
      [type, given.html, given.image && [...given.image]] as const,
    );
  await editor.press("Control+End");
  await bring("paste", { html: EXCEL, image: png(5, 5) });
  await bring("paste", { html: SHEETS });
  await bring("paste", { image: png(60, 30) });
  await bring("drop", { image: png(70, 30) });
  await bring("paste", { html: `<img src="data:image/png;base64,${png(80, 30).toString("base64")}">` });
  await bring("paste", { image: png(90, 30) });
  await page.keyboard.press("Backspace");
  await expect(editor.locator("img")).toHaveCount(3);
  await screenshots(page, "pasted");
  await button(composer(page), "Send").click();

  await expect.poll(async () => (await emailsIn(server, bob, "inbox")).length).toBe(1);
  const [email] = await emailsIn(server, bob, "inbox");
  expect(email.text).toContain("Costs\nRent\t900\n\nNorth\t\tSouth");
  expect(email.attachments.map(({ disposition }: { disposition: string }) => disposition)).toEqual(
    Array(3).fill("inline"),
  );
  expect(email.html).not.toMatch(/blob:|data:/);
  await logIn(page, bob);
  await row(page, "Costs").getByRole("link").click();
  const frame = page.frameLocator("iframe");
  const widths = () => frame.locator("img").evaluateAll((all: HTMLImageElement[]) => all.map((it) => it.naturalWidth));
  await expect.poll(widths).toEqual([60, 70, 80]);
  const cell = (name: string) => frame.getByRole("cell", { name });
  await expect(cell("Costs")).toHaveAttribute("colspan", "2");
  await expect(cell("Costs")).toHaveCSS("background-color", "rgb(255, 255, 0)");
  for (const name of ["Costs", "South"]) await expect(cell(name)).toHaveCSS("border-top-style", "solid");
});
