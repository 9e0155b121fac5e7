import { messages } from "../shared/i18n";

export const t = messages(
  {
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
  },
  {
    snooze: "Posticipa",
    title: "Posticipa fino a",
    later: "Più tardi",
    tomorrow: "Domani",
    weekend: "Questo fine settimana",
    nextWeek: "La prossima settimana",
    custom: "Un altro momento",
    dateAndTime: "Data e ora",
    past: "Scegli un momento futuro.",
    snoozed: (time) => `Posticipato fino a ${time}`,
    until: (time) => `Fino a ${time}`,
    woken: "Di ritorno dai posticipati",
    dismiss: "Nascondi",
  },
);
