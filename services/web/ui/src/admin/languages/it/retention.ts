import type { ConsoleTexts } from "../texts";

export const archivePage: ConsoleTexts["archivePage"] = {
  archive: "Archivio dei log",
  reach: "Arriva a",
  base: "Ultimo backup di base",
  restorable: "Periodi ripristinabili",
  from: "Ripristinabile da",
  to: "A",
  none: "Nessun momento è ancora ripristinabile.",
  history: "Backup e backup di base",
};

export const auditPage: ConsoleTexts["auditPage"] = {
  contains: "Amministratore, azione o indirizzo",
  by: "Da",
  action: "Azione",
};

export const backupsPage: ConsoleTexts["backupsPage"] = {
  started: "Inizio",
  finished: "Fine",
  by: "Da",
  none: "Nessun backup registrato. Creane uno con postino backup, oppure abilita il job di backup del chart.",
};

export const deletedMailPage: ConsoleTexts["deletedMailPage"] = {
  title: "Posta eliminata",
  anyTime: "Qualsiasi data",
  lastHour: "Ultima ora",
  lastDeleted: "Ultima eliminazione",
  nothing: "Non c’è posta da recuperare.",
  kept: (period) => `La posta eliminata resta recuperabile fino a ${period}, senza contare nella quota.`,
  off: "Il recupero è disattivato, quindi la posta eliminata non viene conservata.",
  recover: "Recupera",
  recoverFolder: "Recupera con le sottocartelle",
  selected: (messages) => `Messaggi da recuperare: ${messages}.`,
  into: "Nella cartella",
  intoHint: "Lascia vuoto per riportare ogni messaggio nella sua cartella.",
  recovered: (messages) => `Messaggi recuperati: ${messages}.`,
  overQuota: (messages) => `Messaggi che superano la quota: ${messages}. Aumentala e ripeti il recupero.`,
  purge: "Cancella tutto",
  purging:
    "Tutta la posta recuperabile dell’account sarà cancellata, qualunque sia la data di eliminazione. L’operazione non può essere annullata.",
};

export const holdsPage: ConsoleTexts["holdsPage"] = {
  about:
    "Un blocco conserva tutta la posta che un account riceve, invia o elimina, e impedisce la rimozione dell’account. L’utente non viene avvisato.",
  add: "Aggiungi blocco",
  exists: "Questo account ha già un blocco. Puoi modificarne il motivo.",
  contains: "Indirizzo o motivo",
  reason: "Motivo",
  lift: "Revoca il blocco",
  lifting:
    "La posta conservata oltre il periodo di recupero o il suo limite di spazio sarà cancellata. L’operazione non può essere annullata.",
};

export const retentionPage: ConsoleTexts["retentionPage"] = {
  title: "Regole di conservazione",
  noRules: "Questo dominio non ha regole, quindi la posta resta finché gli utenti non la eliminano.",
  add: "Aggiungi regola",
  age: "Elimina dopo",
  days: "Giorni nella cartella",
  daysHint: "La posta più vecchia viene eliminata in ogni account del dominio.",
  preview: "Anteprima",
  rule: (folder, age) => `${folder}: elimina dopo ${age}`,
  nothing: "Ora questa regola non eliminerebbe nulla.",
  expired: (messages, bytes) => `Messaggi che questa regola eliminerebbe ora: ${messages} (${bytes}).`,
  others: (accounts) => `Altri account: ${accounts}.`,
  save: "Salva la regola",
  removal: "La posta resterà in questa cartella finché gli utenti non la eliminano.",
};

export const retentionFolders: ConsoleTexts["retentionFolders"] = {
  trash: "Cestino",
  junk: "Indesiderata",
  drafts: "Bozze",
  sent: "Inviata",
  archive: "Archivio",
  inbox: "In arrivo",
};
