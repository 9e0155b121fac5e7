import type { ConsoleTexts } from "../texts";

export const messagePage: ConsoleTexts["messagePage"] = {
  title: "Messaggio",
  queueId: "ID di coda",
  timeline: "Cronologia",
  jaeger: "Apri la traccia in Jaeger",
  undoHold: (until) => `Trattenuto fino a: ${until}. Nel frattempo il mittente può annullare l’invio.`,
  scheduledHold: (until) => `Trattenuto per l’invio programmato: ${until}.`,
  client: "Client",
  user: "Utente",
  checks: "Verifiche del mittente",
  rules: "Regole",
  remote: "Server remoto",
  mailbox: "Cartella",
  reason: "Risposta",
  replyClass: "Classe della risposta",
  related: "Mostra i suoi inoltri e i membri dei gruppi",
  truncated: "Questo messaggio ha più eventi di quelli mostrati.",
  unknownStored:
    "Esito sconosciuto: il client ha ricevuto un errore temporaneo, ma il messaggio è stato salvato. Un nuovo invio è un duplicato.",
  unknownNotStored:
    "Esito sconosciuto: il client ha ricevuto un errore temporaneo. Lo store non ha accettato il messaggio.",
};

export const messagesPage: ConsoleTexts["messagesPage"] = {
  from: "Da (indirizzo o parte)",
  to: "A (indirizzo o parte)",
  client: "Indirizzo IP del client",
  user: "Inviato da (login)",
  queueId: "ID di coda",
  anyState: "Qualsiasi",
  first: "Primo giorno",
  last: "Ultimo giorno",
  partial: "Nessuna corrispondenza esatta. Questi indirizzi contengono il testo cercato.",
  unfinished: "Nessun risultato nei messaggi più recenti. “Mostra altri” cerca in quelli precedenti.",
  others: (count) => ` e altri ${count}`,
  unavailable: (shards) => `Mancano alcuni eventi. Shard che non rispondono: ${shards}.`,
};

export const quarantinePage: ConsoleTexts["quarantinePage"] = {
  about: "Gli utenti non vedono questa posta. Il registro di audit annota ogni messaggio che apri.",
  empty: "Nessun messaggio in quarantena.",
  accepted: "Accettato",
  subject: "Oggetto",
  noSubject: "(senza oggetto)",
  recipient: "Destinatario",
  rule: "Regola",
  cause: "Causa",
  expires: "Scadenza",
  never: "Mai",
  global: "Solo un amministratore globale può rilasciarlo.",
  select: "Seleziona",
  selectNamed: (subject) => `Seleziona ${subject}`,
  selectAll: "Seleziona tutti i messaggi mostrati",
  selected: (count) => `Messaggi selezionati: ${count}`,
  releasingSelected: "Saranno consegnati ai destinatari elencati.",
  deletingSelected:
    "Non raggiungeranno i destinatari elencati. Un tuo mittente riceve un avviso di mancato recapito. L’operazione è irreversibile.",
  released: (count, all) => `Rilasciati: ${count} su ${all}`,
  deleted: (count, all) => `Eliminati: ${count} su ${all}`,
  release: "Rilascia",
  delete: "Elimina",
  releasing: (to) => `Il messaggio sarà consegnato a ${to}.`,
  deleting: (to) =>
    `Il messaggio non arriverà a ${to}. Un mittente interno riceve una notifica di mancato recapito. L’operazione non può essere annullata.`,
  changed: (count) => `Destinatari modificati: ${count}.`,
  held: (count) => `Conservati per un blocco legale: ${count}.`,
  forbidden: (count) => `Lasciati a un amministratore globale: ${count}.`,
  undeliverable: (count) => `Non rilasciati, perché la casella o l’inoltro non esiste più: ${count}.`,
  attachments: "Allegati",
  type: "Tipo",
  body: "Testo",
  header: "Intestazione",
  truncated: "Questa anteprima è incompleta.",
};

export const queuePage: ConsoleTexts["queuePage"] = {
  destinations: "Destinazioni",
  destination: "Destinazione",
  held: "Trattenuti",
  oldest: "Più vecchio",
  under: (age) => `meno di ${age}`,
  over: (age) => `oltre ${age}`,
  accepted: "Accettato",
  reply: "L’ultima risposta contiene",
  retry: "Riprova ora",
  hold: "Trattieni",
  release: "Rilascia",
  empty: "La coda è vuota.",
  incomplete: "Uno shard non ha risposto, quindi mancano alcuni messaggi.",
  attempts: (attempts) => `Tentativi: ${attempts}.`,
  removeMail: (name) => `Rimuovere la posta in coda di ${name}?`,
  removal: "I destinatari in attesa non la riceveranno. L’operazione non può essere annullata.",
  bounce: "Invia una notifica di mancato recapito a ogni mittente",
  changed: (count) => `Messaggi modificati: ${count}.`,
};

export const queueSites: ConsoleTexts["queueSites"] = {
  sites: "Siti",
  site: "Sito",
  waiting: "In attesa",
  running: "In invio",
  deferred: "Destinatari rinviati",
  idle: (sites) => `Siti inattivi: ${sites}`,
  limits: "Limiti",
  reasons: "Appresi da",
  connections: (most) => `Connessioni: ${most}`,
  perConnection: (most) => `Messaggi per connessione: ${most}`,
  perMinute: (most) => `Messaggi al minuto: ${most}`,
  paused: (time) => `In pausa fino a ${time}`,
  sendersPaused: "In pausa solo per alcuni mittenti",
  sourcesPaused: "In pausa solo per alcuni indirizzi di origine",
  scope: (scope) => `Ambito: ${scope}`,
  source: (address) => `Indirizzo di origine: ${address}`,
  empty: "Nessun sito è attivo.",
  missing: (process) => `Un processo della coda non ha risposto, quindi mancano i suoi siti e messaggi: ${process}`,
  silent: "Nessun processo della coda si è annunciato.",
  truncated: "Sono mostrati solo i 1.000 siti più attivi.",
};

export const spamPage: ConsoleTexts["spamPage"] = {
  rates: "Quota di spam",
  deliveries: "Consegne nelle caselle",
  junk: "In Indesiderata",
  other: "In altre cartelle",
  corrections: "Correzioni degli utenti negli ultimi 30 giorni",
  byDay: "Correzioni per giorno",
  intoJunk: "Spostati in Indesiderata",
  outOfJunk: "Tolti da Indesiderata",
};

export const spamChecksPage: ConsoleTexts["spamChecksPage"] = {
  protection: "Protezione",
  filter: "Filtro integrato",
  disabled: "Lo spam raggiunge la posta in arrivo, a meno che un altro controllo non lo fermi.",
  learning: (needed) =>
    `Per ora contano solo i controlli falliti di autenticazione, DNS inverso e HELO. Per classificare il contenuto servono ${needed} esempi di spam e ${needed} di posta desiderata.`,
  active:
    "Il filtro classifica la posta in ingresso e consegna lo spam nella cartella Indesiderata. Non rifiuta nulla.",
  enable: "Attiva il filtro",
  disable: "Disattiva il filtro",
  enabling: "In tutti i domini, la posta che il filtro classifica come spam andrà nella cartella Indesiderata.",
  disabling:
    "In tutti i domini, lo spam raggiungerà la posta in arrivo, a meno che un altro controllo non lo fermi. Il filtro conserva i suoi esempi.",
  samples: "Esempi",
  sampleCounts: (spam, ham) => `Spam: ${spam}. Posta desiderata: ${ham}.`,
  trained: "Ultimo addestramento",
  blockLists: "Liste di blocco DNS",
  on: "Attivo",
  off: "Non attivo",
  milters: "Milter",
  howToTrain: "Come addestrare il filtro",
  training:
    "Il filtro impara quando gli utenti spostano la posta dentro o fuori dalla cartella Indesiderata. Un operatore può anche addestrarlo con la posta esistente:",
  howToBlock: "Come aggiungere liste di blocco",
  blocking:
    "Un operatore aggiunge la zona DNS della lista alle impostazioni e riavvia i processi ingress. Verifica le condizioni d’uso della lista. Molte liste rifiutano i resolver pubblici, quindi indica il tuo in routing.dns.",
};
