// The three parts of web mail, with the texts that the first load needs for them.
import { computed } from "@preact/signals";
import { ON_DEMAND, offers } from "../jmap/client";
import { messages } from "../shared/i18n";
import { route } from "../shared/router";

export const AREAS = ["mail", "calendar", "contacts"] as const;
export type Area = (typeof AREAS)[number];

/** A cluster has calendars and contacts only once all its nodes are upgraded. */
export const isOffered = (name: Area): boolean => name === "mail" || offers(ON_DEMAND[name].capability);

export const area = computed((): Area => AREAS.find((name) => name === route.value.path[0]) ?? "mail");

export const t = messages("areas", {
  label: "Applications",
  mail: "Mail",
  calendar: "Calendar",
  contacts: "Contacts",
  everywhere: "On every page",
  goCalendar: "Go to Calendar",
  goContacts: "Go to Contacts",
  newEvent: "New event",
  today: "Today",
  previous: "Previous period",
  next: "Next period",
  views: { day: "Day", week: "Week", month: "Month", agenda: "Agenda" },
});
