// Locators and sample data of the calendar.
import type { Locator, Page } from "@playwright/test";
import { type Account, expect, type Postino } from "./harness";
import { button } from "./mailbox";

export const ZONE = "Europe/Rome";
/** The week from Monday, 11 January 2038. It is far ahead, so that none of its alarms is due. */
export const WEEK = "/#/calendar/week/2038-01-12";
export const at = (day: number, time: string): string => `2038-01-${day}T${time}:00`;

export const events = (page: Page, title = ""): Locator =>
  page.locator(".ec-event[role=button]").filter({ hasText: title });
export const dialog = (page: Page): Locator => page.locator("dialog:modal").last();
export const control = (page: Page, label: string): Locator => dialog(page).getByLabel(label, { exact: true });

/** Presses a button of the top dialog, and waits until all dialogs have closed. */
export async function finish(page: Page, name: string): Promise<void> {
  await button(dialog(page), name).click();
  await expect(page.locator("dialog:modal")).toHaveText([]);
}

/** In the account's default calendar, unless `fields` name another. */
export async function addEvent(server: Postino, account: Account, fields: object): Promise<void> {
  const { list } = await server.jmap(account, "Agenda/list");
  const plain = { location: "", description: "", isAllDay: false, isPrivate: false, isFree: false, rule: null };
  const event = { ...plain, calendarId: list[0].id, timeZone: ZONE, reminders: [], attendees: [], ...fields };
  await server.jmap(account, "AgendaEvent/create", { event });
}

type Stored = Record<"id" | "version" | "title" | "start" | "end", string>;

export async function january(server: Postino, account: Account): Promise<Stored[]> {
  const given = { start: at(10, "00:00"), end: at(31, "00:00"), timeZone: ZONE, calendarIds: null };
  return (await server.jmap(account, "AgendaEvent/list", given)).list;
}

/** Polls what the server has, as "12T09:00-10:00 Title". */
export const expectStored = (server: Postino, account: Account) =>
  expect.poll(async () =>
    (await january(server, account)).map(
      ({ start, end, title }) => `${start.slice(8, 16)}-${end.slice(11, 16)} ${title}`,
    ),
  );

/** An iCalendar file with one event. */
export function ics(method: string, lines: string[]): string {
  const head = ["BEGIN:VCALENDAR", "VERSION:2.0", "PRODID:-//Postino//Tests//EN", `METHOD:${method}`];
  return [...head, "BEGIN:VEVENT", "DTSTAMP:20261226T100000Z", ...lines, "END:VEVENT", "END:VCALENDAR", ""].join(
    "\r\n",
  );
}

/** Fills the week from Monday, 11 January 2027. */
export async function seedWeek(server: Postino, account: Account): Promise<void> {
  const calendar = async (name: string) => ({
    calendarId: (await server.jmap(account, "Agenda/create", { name, color: null, isTransparent: false })).id,
  });
  const [team, home] = [await calendar("Team"), await calendar("Home")];
  const week: [string, string, string, object?][] = [
    ["Stand-up", "11T09:00", "11T09:30", { ...team, rule: "FREQ=WEEKLY;BYDAY=MO,TU,WE,TH,FR" }],
    ["Sprint planning", "11T10:00", "11T12:00", { ...team, location: "Room 2" }],
    ["Budget", "11T14:30", "11T15:30"],
    ["Interview", "12T11:00", "12T12:00", { location: "Room 1" }],
    ["Quarterly review", "12T15:00", "12T16:30", { location: "Room 4" }],
    ["Swimming", "12T18:00", "12T19:00", { ...home, rule: "FREQ=WEEKLY;BYDAY=TU,TH" }],
    ["Lunch", "13T12:30", "13T13:30", home],
    ["Design workshop", "13T14:00", "13T17:00", { ...team, location: "Room 2" }],
    ["Office move", "14T00:00", "16T00:00", { isAllDay: true, timeZone: null }],
    ["Supplier call", "14T10:30", "14T11:30"],
    ["Release", "15T15:00", "15T16:00", team],
    ["Market", "16T10:00", "16T12:00", home],
  ];
  for (const [title, start, end, more] of week) {
    await addEvent(server, account, { title, start: `2027-01-${start}:00`, end: `2027-01-${end}:00`, ...more });
  }
}
