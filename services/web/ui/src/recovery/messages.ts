import { count } from "../shared/format";
import { messages } from "../shared/i18n";

export const t = messages("recovery", {
  about: (period: string) =>
    `Deleted messages stay here for up to ${period}, and do not count towards your storage. Recent drafts are not kept.`,
  off: "This server does not keep deleted messages.",
  none: "There are no deleted messages to recover.",
  text: "Sender, subject or folder",
  find: "Find",
  deleted: "Deleted",
  ages: { any: "At any time", hour: "In the last hour", day: "In the last 24 hours", week: "In the last 7 days" },
  dates: (deleted: string, received: string) => `Deleted ${deleted} · received ${received}`,
  selectShown: "Select all shown",
  more: "Show more",
  restore: "Restore",
  restoreAll: "Restore all",
  restoreTitle: (what: string) => `Restore ${what}`,
  target: "Restore to",
  original: "Original folder",
  originalHint:
    "Messages deleted from Trash return to Trash, unless you choose a folder. A missing folder is created again.",
  restored: (what: string) => `${what} restored.`,
  restoredTo: (what: string, folder: string) => `${what} restored to ${folder}.`,
  openFolder: "Open folder",
  overQuota: (what: string) => `There is not enough storage for ${what}. Free some space and try again.`,
  notFound: (n: number) =>
    `${n === 1 ? "1 message has" : `${count(n)} messages have`} already been restored, or expired.`,
});
