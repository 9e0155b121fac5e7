import { messages } from "../shared/i18n";

export const t = messages("labels", {
  labels: "Labels",
  edit: "Labels…",
  newLabel: "New label",
  addLabel: "Add label",
  apply: "Apply",
  changed: "Labels changed.",
  /** Thunderbird's `$label1` to `$label5`. */
  standard: ["Important", "Work", "Personal", "To do", "Later"],
  tooLong: (limit: number) =>
    `This name is too long. The limit is ${limit} characters, and one with an accent or of another script counts as 6 or more.`,
  reserved: "Mail clients use this name for junk. Choose another one.",
  about: "These labels are always listed. If you remove one here, its messages keep it.",
  answered: "Answered",
  forwarded: "Forwarded",
  high: "High importance",
  low: "Low importance",
  receipt: "Read receipt requested. Web mail sends none.",
});
