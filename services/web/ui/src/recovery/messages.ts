import { count } from "../shared/format";
import { messages } from "../shared/i18n";

export const t = messages(
  {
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
  },
  {
    about: (period) =>
      `I messaggi eliminati restano qui per un massimo di ${period} e non occupano il tuo spazio. Le bozze recenti non sono conservate.`,
    off: "Questo server non conserva i messaggi eliminati.",
    none: "Non ci sono messaggi eliminati da recuperare.",
    text: "Mittente, oggetto o cartella",
    find: "Trova",
    deleted: "Eliminati",
    ages: {
      any: "In qualsiasi momento",
      hour: "Nell’ultima ora",
      day: "Nelle ultime 24 ore",
      week: "Negli ultimi 7 giorni",
    },
    dates: (deleted, received) => `Eliminato: ${deleted} · ricevuto: ${received}`,
    selectShown: "Seleziona tutti i messaggi mostrati",
    more: "Mostra altri",
    restore: "Ripristina",
    restoreAll: "Ripristina tutti",
    restoreTitle: (what) => `Ripristina ${what}`,
    target: "Ripristina in",
    original: "Cartella originale",
    originalHint:
      "I messaggi eliminati dal Cestino tornano nel Cestino, se non scegli una cartella. Una cartella mancante viene ricreata.",
    restored: (what) => `Hai ripristinato ${what}.`,
    restoredTo: (what, folder) => `Hai ripristinato ${what} nella cartella ${folder}.`,
    openFolder: "Apri la cartella",
    overQuota: (what) => `Spazio insufficiente per ${what}. Libera spazio e riprova.`,
    notFound: (n) =>
      n === 1
        ? "1 messaggio è già stato ripristinato o è scaduto."
        : `${count(n)} messaggi sono già stati ripristinati o sono scaduti.`,
  },
);
