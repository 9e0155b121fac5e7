import { messages } from "../shared/i18n";

export const t = messages(
  {
    previous: "Previous file",
    next: "Next file",
    download: "Download",
    newTab: "Open in a new tab",
    position: (at: number, all: number) => `${at} of ${all}`,
    unreadable: "This file cannot be shown. It may be damaged, or of another type than its name says.",
  },
  {
    previous: "File precedente",
    next: "File successivo",
    download: "Scarica",
    newTab: "Apri in una nuova scheda",
    position: (at: number, all: number) => `${at} di ${all}`,
    unreadable:
      "Impossibile mostrare questo file. Potrebbe essere danneggiato o di un tipo diverso da quello indicato.",
  },
);
