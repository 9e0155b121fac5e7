import { messages } from "../shared/i18n";

/** The texts of the first load. The dialog has its own. */
export const t = messages(
  {
    accounts: "Mailboxes",
    own: "My mailbox",
    share: "Share…",
    shareAccount: "Share my mailbox…",
    copy: "Copy to my inbox",
    copied: "Copied to your inbox.",
    viewing: (address: string) => `You are in the mailbox of ${address}.`,
    sentBy: (address: string) => `Sent by ${address}`,
    readOnly: "This folder is read-only.",
    revoked: "This mailbox is not shared with you.",
    refused: "Your rights in this folder do not allow that.",
    deleting: (messages: string) => `This deletes ${messages} for everyone who uses this folder.`,
  },
  {
    accounts: "Caselle",
    own: "La mia casella",
    share: "Condividi…",
    shareAccount: "Condividi la mia casella…",
    copy: "Copia nella mia posta in arrivo",
    copied: "Copiato nella tua posta in arrivo.",
    viewing: (address) => `Sei nella casella di ${address}.`,
    sentBy: (address) => `Inviato da ${address}`,
    readOnly: "Questa cartella è di sola lettura.",
    revoked: "Questa casella non è condivisa con te.",
    refused: "I tuoi diritti su questa cartella non lo consentono.",
    deleting: (messages) => `Stai per eliminare ${messages} per tutti gli utenti di questa cartella.`,
  },
);
