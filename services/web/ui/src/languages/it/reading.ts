import { count } from "../../shared/format";
import type { Texts } from "../texts";

export const labels: Texts["labels"] = {
  labels: "Etichette",
  edit: "Etichette…",
  newLabel: "Nuova etichetta",
  addLabel: "Aggiungi etichetta",
  apply: "Applica",
  changed: "Etichette modificate.",
  standard: ["Importante", "Lavoro", "Personale", "Da fare", "Più tardi"],
  tooLong: (limit) =>
    `Questo nome è troppo lungo. Il limite è di ${limit} caratteri, e uno accentato o di un’altra scrittura conta come 6 o più.`,
  reserved: "I client di posta usano questo nome per lo spam. Scegline un altro.",
  about: "Queste etichette sono sempre elencate. Se ne rimuovi una qui, i suoi messaggi la mantengono.",
  answered: "Risposto",
  forwarded: "Inoltrato",
  high: "Importanza alta",
  low: "Importanza bassa",
  receipt: "Conferma di lettura richiesta. La webmail non ne invia.",
};

export const junk: Texts["junk"] = {
  why: "Perché questo messaggio è nella posta indesiderata?",
  reasons: {
    "blocked-sender": "Hai bloccato questo mittente o il suo dominio.",
    reported: "Tu o un collega ne avete spostato una copia nella posta indesiderata.",
    gtube: "Contiene la stringa GTUBE, che serve a provare i filtri antispam.",
    content: "Somiglia a messaggi segnalati come indesiderati.",
    "dmarc-fail": "Potrebbe non provenire dall’indirizzo indicato (DMARC).",
    "dmarc-quarantine": "Il dominio del mittente chiede di trattare come indesiderata la posta non verificata.",
    "forged-domain": "Indica un indirizzo di questo server, ma proviene dall’esterno e non è verificato.",
    gateway: "Il gateway di posta lo ha classificato come indesiderato.",
    "forged-name": "Il nome del mittente mostra un indirizzo di questo server, ma il messaggio proviene da un altro.",
    "unreachable-domain": "Il dominio del mittente non esiste o non riceve posta.",
    "unused-domain": "Il dominio del mittente dichiara di non inviare posta.",
    "spf-fail": "Proviene da un server non autorizzato dal dominio del mittente (SPF).",
    "dkim-fail": "La sua firma non è valida (DKIM).",
    "no-reverse-dns": "Il server che lo ha inviato non ha un nome confermato.",
    "invalid-helo": "Il server che lo ha inviato ha indicato un nome non valido.",
    "unknown-helo": "Il server che lo ha inviato ha indicato un nome inesistente.",
    "dns-list": "Il server o il dominio che lo ha inviato è in un elenco di fonti di spam.",
    rspamd: "L’analisi antispam lo ha classificato come indesiderato.",
    milter: "Un filtro di questo server lo ha classificato come indesiderato.",
  },
  otherReason: "Il filtro antispam lo ha classificato come indesiderato.",
  moved: "Non è stato il filtro antispam. È stato spostato da te, dal tuo client di posta o da un tuo filtro.",
  unrecorded:
    "Il motivo non è registrato. Potrebbe essere stato spostato da te, dal tuo client di posta o da un filtro.",
  words: "Parole più rilevanti:",
  allow: "Consenti sempre il mittente",
  allowed: (sender) => `La posta verificata di ${sender} non andrà in Indesiderata.`,
  unverified: "Consentire un mittente vale solo per la posta verificata, e questo messaggio non lo è.",
  block: "Blocca il mittente",
  blockQuestion: (sender) =>
    `Questo messaggio e la posta futura di ${sender} andranno in Indesiderata. Puoi sbloccare il mittente nelle impostazioni.`,
  delivery: "Spam",
  deliveryAbout: "Un client di posta che usa POP3 vede solo la posta in arrivo, mai quella indesiderata.",
  tag: "Consegna lo spam nella posta in arrivo, con [SPAM] nell’oggetto",
  lists: { allow: "Mittenti consentiti", block: "Mittenti bloccati" },
  about: {
    allow:
      "La loro posta non va in Indesiderata se il server può verificare chi l’ha inviata. Lo stesso vale per le persone a cui hai scritto.",
    block: "La loro posta va in Indesiderata. Non vengono avvisati.",
  },
  add: { allow: "Consenti un mittente", block: "Blocca un mittente" },
  submit: { allow: "Consenti", block: "Blocca" },
  empty: "Questo elenco è vuoto.",
  sender: "Indirizzo o dominio",
  senderHint: "Ad esempio anna@example.org o example.org. Un dominio include i suoi sottodomini.",
  domain: "Intero dominio",
  invalid: "Non è un indirizzo o un dominio valido.",
  full: "Gli elenchi dei mittenti consentiti e bloccati sono pieni. Rimuovi prima un mittente.",
  removed: (sender) => `Hai rimosso ${sender}.`,
};

export const unsubscribe: Texts["unsubscribe"] = {
  list: "Questo messaggio proviene da una mailing list.",
  unsubscribe: "Annulla iscrizione",
  question: (host) => `A ${host} verrà chiesto di non inviarti più i messaggi di questa lista.`,
  done: "Hai annullato l’iscrizione a questa lista.",
};

export const recovery: Texts["recovery"] = {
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
};

export const delivery: Texts["delivery"] = {
  title: "Consegna",
  states: {
    scheduled: "Programmato",
    queued: "In invio",
    deferred: "In attesa",
    held: "Sospeso",
    delivered: "Consegnato",
    relayed: "Consegnato",
    failed: "Non consegnato",
    canceled: "Annullato",
    unknown: "Sconosciuto",
  },
  acceptedBy: (host) => `accettato da ${host}`,
  theirServer: "un server del destinatario",
  heldForReview: "Trattenuto per verifica",
  heldByAdministrator: "deve sbloccarlo un amministratore",
  nextAttempt: (time) => `prossimo tentativo: ${time}`,
  willBeSent: (time) => `Invio previsto: ${time}.`,
  cancel: "Annulla l’invio",
  tooLate: "Troppo tardi: il messaggio è già stato inviato.",
};

export const snooze: Texts["snooze"] = {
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
};

export const viewer: Texts["viewer"] = {
  previous: "File precedente",
  next: "File successivo",
  download: "Scarica",
  newTab: "Apri in una nuova scheda",
  position: (at: number, all: number) => `${at} di ${all}`,
  unreadable: "Impossibile mostrare questo file. Potrebbe essere danneggiato o di un tipo diverso da quello indicato.",
};
