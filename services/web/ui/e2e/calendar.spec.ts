import { readFile } from "node:fs/promises";
import type { Locator } from "@playwright/test";
import { addEvent, at, control, dialog, events, expectStored, finish, ics, january, WEEK, ZONE } from "./calendar";
import { expect, expectAccessible, logIn, screenshots, test } from "./harness";
import { button, item } from "./mailbox";

test.use({ timezoneId: ZONE });

const MARKUP = "<img src=x onerror=alert(1)>";
const HOUR_PIXELS = 54;

async function dragDown(handle: Locator, hours: number): Promise<void> {
  const { mouse } = handle.page();
  await handle.hover({ position: { x: 20, y: 3 } });
  const { x = 0, y = 0 } = (await handle.boundingBox()) ?? {};
  await mouse.down();
  await mouse.move(x + 20, y + 3 + hours * HOUR_PIXELS, { steps: 3 });
  await mouse.up();
}

test("an event is created, dragged, resized, repeated, split, deleted and restored", async ({
  page,
  server,
  alice,
}) => {
  await logIn(page, alice, WEEK);
  await expect(button(page, "New event")).toBeEnabled();
  await page.keyboard.press("c");
  await control(page, "Title").fill("Gym");
  await control(page, "Time zone").fill("manch");
  await page.keyboard.press("Enter");
  await expect(control(page, "Time zone")).toHaveValue("Europe/London");
  await control(page, "End time").fill("08:00");
  await page.keyboard.press("Enter");
  await expect(dialog(page).getByRole("alert")).toHaveText("The event ends before it starts.");
  await control(page, "End time").fill("10:00");
  await finish(page, "Save");
  await expect(events(page)).toHaveText([/Gym10:00.+11:00/]);

  for (const handle of [events(page), events(page).locator(".ec-resizer")]) {
    await dragDown(handle, 1);
    await expect(page.locator(".is-saving")).toHaveCount(0);
  }
  await expectStored(server, alice).toEqual(["12T11:00-13:00 Gym"]);

  await events(page).press("Enter");
  await expect(dialog(page)).toContainText(/10:00.+12:00 Europe\/London/);
  await button(page, "Edit").click();
  await control(page, "Repeat").selectOption("Weekly");
  for (const day of ["Thu", "Fri"]) await button(page, day).press("Space");
  await control(page, "End of the series").selectOption("Until");
  await control(page, "Until").fill("2038-01-19");
  await screenshots(page, "event-repeat");
  await finish(page, "Save");
  await expect(events(page)).toHaveCount(3);
  await dragDown(events(page, "Thursday"), 2);
  await finish(page, "Move");
  await events(page, "Friday").press("Enter");
  await button(page, "Edit").click();
  await control(page, "Applies to").selectOption("This and following events");
  await control(page, "Title").fill("Pool");
  await finish(page, "Save");
  const all = ["12T11:00-13:00 Gym", "14T13:00-15:00 Gym", "15T11:00-13:00 Pool", "19T11:00-13:00 Pool"];
  await expectStored(server, alice).toEqual(all);
  await expectAccessible(page);

  await page.keyboard.press("m");
  await expect(events(page)).toHaveCount(4);
  await events(page, "19 January").click();
  await button(page, "Delete").click();
  await control(page, "All events").check();
  await finish(page, "Delete");
  await expect(events(page)).toHaveCount(2);
  await button(page, "Recently deleted").click();
  await button(page, "Restore: Pool").click();
  await expectStored(server, alice).toEqual(all);
});

test("an edit keeps another client's change, and warns before it replaces one", async ({ page, server, alice }) => {
  await addEvent(server, alice, { title: "Call", start: at(12, "09:00"), end: at(12, "10:00") });
  await logIn(page, alice, WEEK);
  await events(page).press("Enter");
  await button(page, "Edit").click();
  await control(page, "Title").fill(MARKUP);
  await page.keyboard.press("Escape");
  await button(page.getByRole("dialog", { name: "Discard your changes?" }), "Cancel").click();
  const { id, version } = (await january(server, alice))[0] ?? {};
  const changes = { title: "Other", location: "Upstairs" };
  await server.jmap(alice, "AgendaEvent/update", { id, version, recurrenceId: null, scope: "all", changes });
  await expect(events(page)).toContainText("Other");
  await button(page, "Save").click();
  await expect(dialog(page).getByRole("alert")).toContainText("changed elsewhere");
  await finish(page, "Save");
  await expect(events(page, MARKUP)).toContainText("Upstairs");
  await expect(events(page)).toBeFocused();
});

test("a calendar is imported, exported and shared, and private events stay private", async ({
  page,
  server,
  alice,
  bob,
}) => {
  async function choose(action: string): Promise<void> {
    await button(page, "Actions for Team").press("Enter");
    await item(page, action).click();
  }
  await logIn(page, alice, WEEK);
  await button(page, "New calendar").click();
  await control(page, "Name").fill("Team");
  await finish(page, "Save");
  await choose("Import…");
  const file = ics("PUBLISH", [
    "UID:a",
    "SUMMARY:Salaries",
    "CLASS:PRIVATE",
    "DTSTART:20380112T090000Z",
    "DURATION:PT1H",
  ]);
  await control(page, "Calendar file (.ics)").setInputFiles({
    name: "a.ics",
    mimeType: "text/calendar",
    buffer: Buffer.from(file),
  });
  await finish(page, "Import");
  await expect(events(page)).toHaveText([/Salaries/]);
  const [download] = await Promise.all([page.waitForEvent("download"), choose("Export")]);
  expect(await readFile(await download.path(), "utf8")).toMatch(
    /^BEGIN:VCALENDAR.*SUMMARY:Salaries.*END:VCALENDAR\r\n$/s,
  );
  await choose("Phones and apps");
  const headers = { Depth: "0", Authorization: `Basic ${btoa(`${alice.address}:${alice.password}`)}` };
  const found = await fetch(await control(page, "Address of this calendar").inputValue(), {
    method: "PROPFIND",
    headers,
  });
  expect(await found.text()).toContain(">Team<");
  await page.keyboard.press("Escape");
  await choose("Share…");
  await control(page, "Person or group").fill(bob.address);
  await button(page, "Share").click();
  await expect(control(page, `Access: ${bob.address}`)).toHaveValue("read");

  await logIn(page, bob, WEEK);
  await events(page, "Private").click();
  await expect(dialog(page)).toContainText(`Team (${alice.address})`);
  await expect(dialog(page).getByRole("button")).toHaveCount(1);
  await expect(page.locator("body")).not.toContainText("Salaries");
  await page.keyboard.press("Escape");
  const calendarId = (await server.jmap(alice, "Agenda/list")).list[1].id;
  await addEvent(server, alice, { calendarId, title: "Party", start: at(13, "17:00"), end: at(13, "18:00") });
  await expect(events(page, "Party")).toBeVisible();
  await page.getByRole("checkbox", { name: "Team" }).uncheck();
  await expect(events(page)).toHaveCount(0);
});

test("a search finds an event, and a new one has the default reminder", async ({ page, server, alice }) => {
  await addEvent(server, alice, { title: "Café", location: "Zürich", start: at(20, "09:00"), end: at(20, "10:00") });
  await addEvent(server, alice, { title: "Gym", start: at(12, "09:00"), end: at(12, "10:00") });
  await logIn(page, alice, "/#/settings/general");
  await expect(page.getByLabel("Default reminder")).toHaveValue("10");
  await page.getByLabel("Default reminder").selectOption("30");
  await expect.poll(async () => (await server.jmap(alice, "Agenda/list")).defaultReminders).toEqual([30]);
  await page.goto(WEEK);
  await button(page, "New event").click();
  await expect(control(page, "Reminder")).toHaveValue("30");
  await page.keyboard.press("Escape");

  await page.getByLabel("Search events").fill("zurich cafe");
  await page.keyboard.press("Enter");
  await expect(dialog(page).getByRole("listitem")).toHaveText([/Café.*20 January 2038.*Zürich/]);
  await expectAccessible(page);
  await screenshots(page, "event-search");
  await dialog(page).getByRole("listitem").click();
  await expect(button(dialog(page), "Edit")).toBeVisible();
  await expect(page).toHaveURL(/2038-01-20$/);
});

test.describe("on a dark phone, in Italian", () => {
  test.use({ viewport: { width: 390, height: 800 }, colorScheme: "dark", locale: "it-IT", hasTouch: true });

  test("a reminder appears in Mail, and an event takes whole days", async ({ page, server, alice }) => {
    await addEvent(server, alice, { title: "Dentista", start: at(12, "09:00"), end: at(12, "10:00"), reminders: [10] });
    await page.clock.install({ time: "2038-01-12T07:52:00Z" });
    await logIn(page, alice);
    const reminder = page.getByRole("alert", { name: "Promemoria" });
    await button(reminder, "Ricordamelo tra 5 minuti").tap();
    await expect(reminder).toBeHidden();
    await page.clock.fastForward("05:30");
    await expect(reminder).toContainText("Dentista");
    await screenshots(page, "reminder");
    await button(reminder, "Ignora").tap();

    await page.getByRole("link", { name: "Calendario" }).tap();
    await button(page, "Nuovo evento").tap();
    await control(page, "Titolo").fill("Ferie");
    await control(page, "Tutto il giorno").check();
    await control(page, "Data di fine").fill("2038-01-13");
    await finish(page, "Salva");
    await page.getByLabel("Vista").selectOption("Agenda");
    await expect(events(page)).toHaveText([/FerieTutto il giorno/, /Dentista/, /Ferie/]);
    await expect(reminder).toBeHidden();
    await expectAccessible(page);
  });
});
