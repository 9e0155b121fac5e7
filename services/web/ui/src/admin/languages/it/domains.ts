import type { ConsoleTexts } from "../texts";

export const unseparated: ConsoleTexts["unseparated"] = {
  advice: (names) => `Questi domini hanno amministratori diversi, ma i loro utenti possono condividere: ${names}.`,
  link: "Separali in organizzazioni.",
};

export const domainAlias: ConsoleTexts["domainAlias"] = {
  begin: "Rendi un alias",
  hint: (name) =>
    `Un altro dominio ospitato. I suoi indirizzi ricevono posta anche su ${name}, se ${name} non ha lo stesso indirizzo.`,
  end: "Termina l’alias",
  ending: (name, target) =>
    `Gli indirizzi di ${target} non riceveranno più posta su ${name}. Il dominio resta ospitato.`,
};

export const administratorsPage: ConsoleTexts["administratorsPage"] = {
  add: "Aggiungi amministratore",
  addressHint: "L’account deve esistere.",
  domainsHint: "Separati da virgole. L’amministratore non vede nulla degli altri domini.",
  exists: "Questo account è già un amministratore. Puoi modificarne i permessi.",
  global: "Tutti i domini e il cluster",
  role: "Ruolo",
  roleHint:
    "L’help desk reimposta le password, sblocca gli accessi, imposta le risposte automatiche e recupera la posta eliminata.",
  full: "Amministratore completo",
  helpDesk: "Help desk",
  readOnly: "Sola lettura",
  removal: "L’account resta, ma perde la console e i suoi token di amministrazione.",
};

export const domainPage: ConsoleTexts["domainPage"] = {
  sendOnly: "Questo dominio serve solo per l’invio. La sua posta va al suo server, non agli account di qui.",
  records: "Record DNS",
  check: "Verifica ora",
  checking: "Verifica…",
  zone: "Copia come file di zona",
  record: "Record",
  value: "Valore",
  found: "Nel DNS:",
  keys: "Chiavi DKIM",
  noKeys: "Questo dominio non ha chiavi, quindi la sua posta non è firmata.",
  newKey: "Nuova chiave",
  newKeyHint: "Una chiave che ne sostituisce un’altra firma dopo la pubblicazione del suo record DNS.",
  selector: "Selettore",
  algorithm: "Algoritmo",
  removal: "La chiave non firmerà più. Mantieni il suo record DNS finché la posta già firmata non è consegnata.",
};

export const domainLimitsPage: ConsoleTexts["domainLimitsPage"] = {
  title: "Limiti",
  change: "Modifica i limiti",
  none: "Questo dominio non ha limiti.",
  full: "Questo dominio ha raggiunto il limite di spazio, quindi la sua nuova posta viene rinviata.",
  quota: "Quota massima per account",
  storage: "Spazio totale",
  recipients: "Destinatari esterni al giorno",
  inGib: (label: string) => `${label} in GiB`,
  of: (used: string, limit: string) => `${used} su ${limit}`,
  noLimit: "Lascia vuoto per nessun limite.",
  lowered: "Le quote più alte vengono ridotte a questo valore.",
};

export const domainsPage: ConsoleTexts["domainsPage"] = {
  add: "Aggiungi dominio",
  removal: "La posta per questo dominio sarà rifiutata e le sue chiavi DKIM saranno eliminate.",
};

export const organisationsPage: ConsoleTexts["organisationsPage"] = {
  about:
    "Tra un’organizzazione e gli altri domini passa solo la posta. I suoi domini condividono rubrica, disponibilità e sale.",
  add: "Aggiungi organizzazione",
  addDomains: "Aggiungi domini",
  domainsHint: "Separati da virgole. Le loro condivisioni con altri domini vengono sospese subito.",
  takeOut: "Togli un dominio",
  empty: "Non ci sono organizzazioni, quindi tutti i domini possono condividere tra loro.",
  removal: "I suoi domini potranno condividere con tutti i domini senza organizzazione.",
  crossings: "Collegamenti esterni",
  noCrossings: "Nessuna condivisione, membro di gruppo o alias supera un confine.",
  kind: "Tipo",
  from: "Da",
  to: "A",
  alias: "Alias",
  member: "Membro di un gruppo",
  share: "Condivisione",
  allowed: "Consentita",
  mailOnly: "Solo posta",
  end: "Termina",
  ending: (from, to) => `${to} perde ciò che riceve da ${from}.`,
};

export const reportsPage: ConsoleTexts["reportsPage"] = {
  dmarc: "DMARC: messaggi dai tuoi domini",
  tls: "TLS: sessioni verso i tuoi domini",
  none: "Nessun rapporto in questo periodo. Gli altri server li inviano dopo la pubblicazione dei record DNS del dominio.",
  passed: "Superati",
  failed: "Falliti",
  source: "Indirizzo IP mittente",
  reporter: "Autore del rapporto",
  failure: "Errore",
  host: "Host ricevente",
  sessions: "Sessioni",
  truncated: "Non tutti i rapporti sono conteggiati. Scegli un periodo più breve o un solo dominio.",
};
