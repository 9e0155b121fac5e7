// The screenshots of README.md: tests/web.sh --pictures
import { join } from "node:path";
import { events, seedWeek, ZONE } from "./calendar";
import { compose, deliver, expect, logIn, PASSWORD, seed, test } from "./harness";
import { row, rows } from "./mailbox";

const alice = { address: "alice@example.org", password: PASSWORD };
const bob = { address: "bob@example.org", password: PASSWORD };

test.use({ viewport: { width: 1480, height: 900 }, timezoneId: ZONE });

test("pictures", async ({ page, server }) => {
  const save = async (name: string): Promise<void> => {
    await page.mouse.move(0, 0);
    await page.screenshot({ path: join(process.env.POSTINO_PICTURES ?? "", name), animations: "disabled" });
  };
  await seed(server, alice);
  await logIn(page, alice);
  await expect(rows(page)).toHaveCount(10);
  await row(page, "Office move").getByRole("link").click();
  await expect(page.getByText("floor plan.pdf")).toBeVisible();
  await expect(row(page, "Office move")).not.toHaveClass(/is-unread/);
  await save("webmail.png");

  server.remote.replies.set("orders@remote.test", "451 4.7.1 Greylisted, try again in 5 minutes");
  server.remote.replies.set("old@remote.test", "550 5.1.1 No such user");
  await deliver(server, bob, { from: "news@shop.test", subject: "News" });
  for (const to of ["old@remote.test", "travel@remote.test", alice.address, "orders@remote.test"]) {
    await server.submit(bob, [to], compose({ from: bob.address, to, subject: "Hello" }));
  }
  await page.goto("/admin#/messages");
  await expect(page.getByRole("row").filter({ hasText: "orders@remote.test" })).toContainText("Deferred");
  await save("console.png");

  await seedWeek(server, alice);
  await page.clock.setFixedTime("2027-01-13T10:20:00Z");
  await page.goto("/#/calendar/week");
  await expect(events(page, "Market")).toBeVisible();
  await save("calendar.png");
});
