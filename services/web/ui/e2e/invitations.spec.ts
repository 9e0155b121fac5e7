import type { Locator, Page } from "@playwright/test";
import { addEvent, at, control, dialog, events, expectStored, finish, ics, WEEK, ZONE } from "./calendar";
import { compose, deliver, expect, expectAccessible, logIn, screenshots, test } from "./harness";
import { button, folder, item, row } from "./mailbox";

test.use({ timezoneId: ZONE });

const card = (page: Page): Locator => page.locator(".invitation");
const open = (page: Page, subject: string) => row(page, subject).getByRole("link").click();

test("an outside invitation is answered, updated and canceled", async ({ page, server, alice }) => {
  const from = "carol@remote.test";
  const meeting = (method: string, sequence: number, hour: number): string =>
    ics(method, [
      ...["UID:review", `SEQUENCE:${sequence}`, "SUMMARY:Review", "LOCATION:Room 4", "DURATION:PT1H"],
      `DTSTART;TZID=GMT Standard Time:20380112T${hour}0000`,
      `X-MICROSOFT-SKYPETEAMSMEETINGURL:${sequence ? "javascript:alert(1)" : "https://meet.remote.test/1"}`,
      ...[`ORGANIZER:mailto:${from}`, `ATTENDEE;RSVP=TRUE:mailto:${alice.address}`],
    ]);
  // Twice, as Google sends it.
  const filesOf = (content: string) =>
    ["text/calendar", "application/ics"].map((type) => ({ name: "invite.ics", type, content }));
  async function receive(subject: string, content: string): Promise<void> {
    await deliver(server, alice, { from, subject, files: filesOf(content) });
    await open(page, subject);
  }
  await addEvent(server, alice, { title: "Dentist", start: at(12, "15:30"), end: at(12, "16:00") });
  await logIn(page, alice);
  await receive("First", meeting("REQUEST", 0, 14));
  await expect(card(page)).toContainText(/12 January 2038.*15:00.+16:00.*Room 4.*Conflicts with Dentist/);
  await expect(card(page).getByRole("link", { name: "Join" })).toHaveAttribute("href", "https://meet.remote.test/1");
  await button(page, "Accept").click();
  await expect(button(page, "Accept")).toHaveAttribute("aria-pressed", "true");
  await expect
    .poll(() => server.remote.received.findLast(({ to }) => to[0] === from)?.message)
    .toMatch(/method="?REPLY/);
  await expectAccessible(page);
  await screenshots(page, "invitation");

  await receive("Second", meeting("REQUEST", 1, 10));
  await expect(card(page)).toContainText(/Updated invitation.*You are free/);
  await expect(card(page).getByRole("link")).toHaveText(["Show in calendar"]);
  await button(page, "Maybe").click();
  await expectStored(server, alice).toEqual(["12T11:00-12:00 Review", "12T15:30-16:00 Dentist"]);
  await open(page, "First");
  await expect(card(page)).toContainText("The event has changed since");
  await expect(card(page).getByRole("button")).toHaveCount(0);

  await receive("Third", meeting("CANCEL", 2, 10));
  await expect(card(page)).toContainText("Its sender may be forged");
  await button(page, "Update my calendar").click();
  await expect(card(page)).toContainText(/Cancellation.*up to date/);
  await receive("Ticket", ics("PUBLISH", ["UID:train", "SUMMARY:Train", "DTSTART:20380113T070000Z", "DURATION:PT2H"]));
  await button(page, "Add to my calendar").click();
  await expectStored(server, alice).toContain("13T08:00-10:00 Train");
  const back = ["END:VEVENT", "BEGIN:VEVENT", "UID:back", "SUMMARY:Return", "DTSTART:20380115T070000Z"];
  await receive(
    "Rebooked",
    ics("PUBLISH", ["UID:train", "SEQUENCE:1", "SUMMARY:Train", "DTSTART:20380114T070000Z", ...back]),
  );
  await expect(card(page)).toContainText(/Return.*15 January.*Apply it if you expect the change.*Replaces Train/);
  await screenshots(page, "invitation-tickets");

  const shared = (sequence: number): string =>
    meeting("REQUEST", sequence, 16 + sequence)
      .replace("UID:review", "UID:shared\r\nLOCATION Room 9")
      .replace(`ORGANIZER:mailto:${from}`, "ORGANIZER:mailto:team@remote.test");
  await receive("Shared", shared(0));
  await expect(card(page)).toContainText(/left out.*LOCATION Room 9.*sent this for team@remote.test/);
  await button(page, "Accept").click();
  const trust = card(page).getByRole("checkbox", { name: `Apply later updates from ${from} automatically` });
  const saved = page.waitForResponse((it) => Boolean(it.request().postData()?.includes("AgendaInvitation/trust")));
  await trust.check();
  await saved;
  await receive("Moved", shared(1));
  // Nothing confirms this sender's mail, so it still needs a click.
  await expect(card(page)).toContainText(/Updated invitation.*Its sender may be forged/);
  await expect(trust).toBeChecked();
  await expectAccessible(page);
  await screenshots(page, "invitation-agent");

  const forged = { from: "boss@strict.test", subject: "Forged", files: filesOf(meeting("REQUEST", 0, 12)) };
  await server.deliver({ from: forged.from, to: [alice.address], source: "127.0.0.2" }, compose(forged));
  await folder(page, "Junk").click();
  await open(page, "Forged");
  await expect(card(page)).toContainText("This message is in Junk.");
  await expect(card(page).locator("a, button")).toHaveCount(0);
});

test("an organiser finds a free time, books a room, and sees answers and deliveries", async ({
  page,
  server,
  alice,
  bob,
}) => {
  const [room, gone] = [`room.${alice.address}`, "left@remote.test"];
  await server.command(["account", "add", room, "--room", "--name", "Library"]);
  server.remote.replies.set(gone, "550 5.1.1 No such user");
  await addEvent(server, bob, { title: "Busy", start: at(12, "09:00"), end: at(12, "11:00") });
  const person = (text: string): Locator => dialog(page).getByRole("listitem").filter({ hasText: text });
  await logIn(page, alice, WEEK);
  await button(page, "New event").click();
  await control(page, "Title").fill("Kickoff");
  await control(page, "Invite people and rooms").fill(`${bob.address}, ${gone}`);
  await page.keyboard.press("Enter");
  await button(page, "Add a room").click();
  await item(page, "Library · Free").click();
  await expect(person(bob.address)).toContainText("Busy");
  await expect(person(gone)).toContainText("Unknown");
  await expectAccessible(page);
  await screenshots(page, "event-editor");
  await button(page, "Next free time").click();
  await expect(control(page, "Start time")).toHaveValue("11:00");
  await finish(page, "Save and send");

  await logIn(page, bob, WEEK);
  await events(page, "Kickoff").click();
  await button(page, "Decline").click();
  await expect(button(page, "Decline")).toHaveAttribute("aria-pressed", "true");

  await logIn(page, alice);
  await open(page, "Declined");
  await expect(card(page).last()).toContainText(/Reply to an invitation.*Declined/);
  await card(page).last().getByRole("link", { name: "Show in calendar" }).click();
  await events(page, "Kickoff").click();
  await expect(person(bob.address)).toContainText("Declined");
  await expect(person(room)).toContainText("Accepted");
  await expect(person(gone)).toContainText(/Failed.*No such user/);
  await screenshots(page, "event");
});
