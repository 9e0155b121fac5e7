import { messages } from "../shared/i18n";

export const t = messages("viewer", {
  previous: "Previous file",
  next: "Next file",
  download: "Download",
  newTab: "Open in a new tab",
  position: (at: number, all: number) => `${at} of ${all}`,
  unreadable: "This file cannot be shown. It may be damaged, or of another type than its name says.",
});
