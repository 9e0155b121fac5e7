import { createRequire } from "node:module";
import type { Locator, Page } from "@playwright/test";
import type axe from "axe-core";
import { addEvent, at, control, dialog, events, expectStored, finish, ics, january, WEEK, ZONE } from "./calendar";
import { deliver, expect, expectAccessible, logIn, screenshots, test } from "./harness";
import { button, row } from "./mailbox";

test.use({ timezoneId: ZONE });

const person = (page: Page, text: string): Locator =>
  dialog(page).getByRole("listitem").filter({ hasText: text }).last();

test("a series names a room's taken dates, and a group its members' times", async ({ page, server, alice, bob }) => {
  const [room, team] = [`room.${alice.address}`, `team.${alice.address}`];
  await server.command(["account", "add", room, "--room", "--name", "Library"]);
  // The times of a group with one other member would be that member's.
  const carol = await server.addAccount("carol");
  await server.command(["group", "add", team, alice.address, bob.address, carol.address]);
  const attendees = [{ email: room, isRoom: true }];
  await addEvent(server, bob, { title: "Rival", start: "2038-02-16T09:00:00", end: "2038-02-16T10:00:00", attendees });
  await addEvent(server, bob, { title: "Busy", start: at(12, "09:00"), end: at(12, "10:00") });
  const year = { start: at(12, "00:00"), end: "2038-03-01T00:00:00", timeZone: ZONE, emails: [room] };
  await expect.poll(async () => (await server.jmap(alice, "Agenda/freeBusy", year)).list[0].busy).toHaveLength(1);
  await logIn(page, alice, WEEK);
  await button(page, "New event").click();
  await control(page, "Title").fill("Weekly");
  await control(page, "Repeat").selectOption("Weekly");
  await control(page, "Invite people and rooms").fill(`${team}, ${room}`);
  await page.keyboard.press("Enter");
  await expect(person(page, "Library")).toContainText(/Busy on 1 of 53 dates.*16 Feb 2038/);
  await expect(person(page, team)).toContainText(/Busy on 2 of 53 dates.*12 Jan 2038.*16 Feb 2038/);
  await expect(dialog(page)).not.toContainText(bob.address);
  await expectAccessible(page);
  await screenshots(page, "event-conflicts");
  await finish(page, "Save and send");
  await page.goto("/#/calendar/month/2038-02-16");
  await expect(page.locator(".lacks-room")).toHaveText([/Library has declined.*16 February/]);
  await screenshots(page, "event-refused");
});

test("a drag is undone, unless the event has changed since", async ({ page, server, alice }) => {
  await addEvent(server, alice, { title: "Call", start: at(12, "09:00"), end: at(12, "10:00") });
  await logIn(page, alice, WEEK);
  async function drag(): Promise<void> {
    await expect(events(page)).toContainText("09:00");
    await events(page).hover({ position: { x: 20, y: 3 } });
    const { x = 0, y = 0 } = (await events(page).boundingBox()) ?? {};
    await page.mouse.down();
    await page.mouse.move(x + 20, y + 57, { steps: 3 });
    await page.mouse.up();
    await expectStored(server, alice).toEqual(["12T10:00-11:00 Call"]);
  }
  await drag();
  await button(page, "Undo").click();
  await expectStored(server, alice).toEqual(["12T09:00-10:00 Call"]);
  await drag();
  const { id, version } = (await january(server, alice))[0] ?? {};
  await server.jmap(alice, "AgendaEvent/update", { id, version, scope: "all", changes: { title: "Other" } });
  await button(page, "Undo").click();
  await expect(page.getByText("The move was not undone.")).toBeVisible();
  await expectStored(server, alice).toEqual(["12T10:00-11:00 Other"]);
});

test("an event shows formatted text, links, files and its rule, and an edit keeps them", async ({
  page,
  server,
  alice,
}) => {
  const html = `<b>Agenda</b><br>Plan<img src="/pixel"><a href="javascript:void(0)">Bad</a>`;
  const content = ics("PUBLISH", [
    ...["UID:rich", "SUMMARY:Board", "DTSTART:20380107T090000Z", "DURATION:PT1H", `DESCRIPTION:${html}`],
    ...["LOCATION:https://far.test/j/1\\, Room 3", "RRULE:FREQ=MONTHLY;BYDAY=TH;BYSETPOS=1"],
    ...["ATTACH:https://far.test/plan.pdf", "ATTACH;FILENAME=run.txt:javascript:void(0)"],
  ]);
  async function expectFacts(place: Locator): Promise<void> {
    await expect(place).toContainText(/Monthly on the first Thursday.*AgendaPlan.*run.txt/);
    await expect(place.locator("b")).toHaveText("Agenda");
    await expect(place.locator("img")).toHaveCount(0);
    await expect(place.locator(".event-fact a")).toHaveText(["https://far.test/j/1", "plan.pdf"]);
    await expectAccessible(page);
  }
  await deliver(server, alice, {
    from: "carol@remote.test",
    subject: "Board",
    files: [{ name: "a.ics", type: "text/calendar", content }],
  });
  await logIn(page, alice);
  await row(page, "Board").getByRole("link").click();
  await expectFacts(page.locator(".invitation"));
  await screenshots(page, "invitation-formatted");
  await button(page, "Add to my calendar").click();
  await page.getByRole("link", { name: "Show in calendar" }).click();
  await events(page, "Board").first().click();
  await expectFacts(dialog(page));
  await button(page, "Edit").click();
  await dialog(page).getByRole("textbox", { name: "Description" }).press("Control+End");
  await page.keyboard.type(" more");
  await control(page, "Time zone").fill("san");
  await screenshots(page, "event-zone");
  await page.keyboard.press("Escape");
  await finish(page, "Save");
  await events(page, "Board").first().click();
  await expect(dialog(page)).toContainText("more");
  await expectFacts(dialog(page));
});

test("a phone's month has targets of 24 pixels", async ({ page, server, alice }) => {
  for (const hour of [10, 11, 12, 13, 14]) {
    const rule = `FREQ=DAILY;COUNT=${15 - hour}`;
    await addEvent(server, alice, { title: "Call", start: at(12, `${hour}:00`), end: at(12, `${hour}:30`), rule });
  }
  await page.setViewportSize({ width: 390, height: 844 });
  await logIn(page, alice, "/#/calendar/month/2038-01-12");
  await expect(page.getByText(/\+\d more/).first()).toBeVisible();
  await page.evaluate((createRequire(import.meta.url)("axe-core") as typeof axe).source);
  const small = await page.evaluate(async () => {
    const { violations } = await (window as unknown as { axe: typeof axe }).axe.run({ runOnly: ["target-size"] });
    return violations.flatMap(({ nodes }) => nodes.map(({ html }) => html));
  });
  expect(small).toEqual([]);
  await screenshots(page, "month");
});
