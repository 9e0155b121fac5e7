import { messages } from "../shared/i18n";

export const t = messages("snooze", {
  snooze: "Snooze",
  title: "Snooze until",
  later: "Later today",
  tomorrow: "Tomorrow",
  weekend: "This weekend",
  nextWeek: "Next week",
  custom: "Another time",
  dateAndTime: "Date and time",
  past: "Choose a time in the future.",
  snoozed: (time: string) => `Snoozed until ${time}`,
  until: (time: string) => `Until ${time}`,
  woken: "Back from snooze",
  dismiss: "Dismiss",
});
