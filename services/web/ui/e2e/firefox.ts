// Reading, replying and printing in Firefox: `tests/web.sh --firefox`.
import { expect, test } from "@playwright/test";
import { emailsIn, setUndo } from "./composer";
import { Postino } from "./harness";
import { Firefox } from "./harness/firefox";
import { deliverThread, expectWholeThread } from "./printing";

test("Firefox reads, prints and answers a conversation", async () => {
  test.setTimeout(300_000);
  const server = await Postino.start();
  const firefox = await Firefox.start(process.env.POSTINO_FIREFOX ?? "");
  const poll = (expression: string) => expect.poll(() => firefox.evaluate(expression).catch(String));
  const frame = 'document.querySelector(".message:last-of-type iframe").contentDocument';
  const click = (name: string) => firefox.click(`//button[@aria-label="${name}" or normalize-space()="${name}"]`);
  try {
    const alice = await server.addAccount();
    await setUndo(server, alice, 0);
    await deliverThread(server, alice);
    await firefox.send("Navigate", { url: server.url });
    await firefox.type("form input", alice.address);
    await firefox.type("input[type=password]", `${alice.password}\ue007`);

    await test.step("reading", async () => {
      await firefox.click(".list-row a");
      await poll(`${frame}.body.innerText`).toMatch(/Paragraph 59 ends.\s*$/);
      await poll(`${frame}.documentElement.scrollHeight - ${frame}.defaultView.innerHeight`).toBe(0);
      await poll(`getComputedStyle(${frame}.body).color`).toBe("rgb(230, 233, 240)");
      await firefox.screenshot("conversation");
      await firefox.click('a[title="plan.pdf"]');
      // The viewer's document has another origin.
      await poll('document.querySelector(".viewer-pdf").contentDocument').toBeNull();
      await firefox.send("SwitchToFrame", { id: (await firefox.evaluate<number>("frames.length")) - 1 });
      await poll('document.querySelector(".textLayer").textContent').toBe("Plan");
      await firefox.send("SwitchToFrame", { id: null });
      await firefox.screenshot("pdf");
      await click("Close");
    });

    await test.step("printing", async () => {
      await click("Collapse all");
      expectWholeThread(await firefox.print());
    });

    await test.step("replying", async () => {
      await click("Reply all");
      await poll("document.activeElement.className").toBe("compose-body");
      const actions = [..."Agreed"].flatMap((value) => ["keyDown", "keyUp"].map((type) => ({ type, value })));
      await firefox.send("PerformActions", { actions: [{ type: "key", id: "keyboard", actions }] });
      await click("Send");
      await expect
        .poll(() => emailsIn(server, alice, "sent"))
        .toMatchObject([
          {
            to: [{ email: "carla@remote.test" }],
            cc: [{ email: "copy5@remote.test" }],
            text: expect.stringMatching(/^Agreed\n.*> Paragraph 59 ends/s),
          },
        ]);
    });
  } finally {
    await firefox.stop();
    await server.stop();
  }
});
