// Translated by a language model.
import { count } from "../../shared/format";
import type { Texts } from "../texts";

export const labels: Texts["labels"] = {
  labels: "Labels",
  edit: "Labels…",
  newLabel: "Neues Label",
  addLabel: "Label hinzufügen",
  apply: "Anwenden",
  changed: "Labels geändert.",
  standard: ["Wichtig", "Dienstlich", "Persönlich", "Zu erledigen", "Später"],
  tooLong: (limit) =>
    `Dieser Name ist zu lang. Erlaubt sind ${limit} Zeichen; Umlaute und Zeichen anderer Schriften zählen mindestens sechsfach.`,
  reserved: "E-Mail-Programme verwenden diesen Namen für Spam. Wählen Sie einen anderen.",
  about: "Diese Labels werden immer aufgeführt. Wenn Sie hier eines entfernen, behalten die Nachrichten es.",
  answered: "Beantwortet",
  forwarded: "Weitergeleitet",
  high: "Hohe Wichtigkeit",
  low: "Niedrige Wichtigkeit",
  receipt: "Lesebestätigung angefordert. Webmail sendet keine.",
};

export const junk: Texts["junk"] = {
  why: "Warum ist diese Nachricht im Spam-Ordner?",
  reasons: {
    "blocked-sender": "Sie haben diesen Absender oder seine Domain blockiert.",
    reported: "Sie oder jemand aus Ihrer Organisation hat eine Kopie in den Spam-Ordner verschoben.",
    gtube: "Sie enthält die GTUBE-Zeichenfolge zum Testen von Spamfiltern.",
    content: "Sie ähnelt Nachrichten, die als Spam gemeldet wurden.",
    "dmarc-fail": "Sie stammt möglicherweise nicht von der angezeigten Adresse (DMARC).",
    "dmarc-quarantine": "Die Domain des Absenders verlangt, unbestätigte E-Mails als Spam zu behandeln.",
    "forged-domain": "Sie gibt eine Adresse dieses Servers an, kam aber von außen und konnte nicht bestätigt werden.",
    gateway: "Das Mail-Gateway hat sie als Spam eingestuft.",
    "forged-name": "Der Absendername zeigt eine Adresse dieses Servers, aber die Nachricht kam von einer anderen.",
    "unreachable-domain": "Die Domain des Absenders existiert nicht oder empfängt keine E-Mails.",
    "unused-domain": "Die Domain des Absenders gibt an, keine E-Mails zu senden.",
    "spf-fail": "Sie kam von einem Server, der nicht für die Domain des Absenders senden darf (SPF).",
    "dkim-fail": "Ihre Signatur ist ungültig (DKIM).",
    "no-reverse-dns": "Der sendende Server hat keinen bestätigten Namen.",
    "invalid-helo": "Der sendende Server hat einen ungültigen Namen angegeben.",
    "unknown-helo": "Der sendende Server hat einen Namen angegeben, der nicht existiert.",
    "dns-list": "Der sendende Server oder seine Domain steht auf einer Liste von Spamquellen.",
    rspamd: "Der Spamscanner hat sie als Spam eingestuft.",
    milter: "Ein Mailfilter dieses Servers hat sie als Spam eingestuft.",
  },
  otherReason: "Der Spamfilter hat sie als Spam eingestuft.",
  moved:
    "Der Spamfilter hat sie nicht hier abgelegt. Sie wurde von Ihnen, Ihrem E-Mail-Programm oder einem Ihrer Filter verschoben.",
  unrecorded:
    "Es wurde kein Grund gespeichert. Vielleicht wurde sie von Ihnen, Ihrem E-Mail-Programm oder einem Filter verschoben.",
  words: "Ausschlaggebende Wörter:",
  allow: "Absender immer zulassen",
  allowed: (sender) => `Bestätigte E-Mails von ${sender} landen nicht mehr im Spam-Ordner.`,
  unverified: "Das Zulassen eines Absenders gilt nur für bestätigte E-Mails, und diese Nachricht ist nicht bestätigt.",
  block: "Absender blockieren",
  blockQuestion: (sender) =>
    `Diese Nachricht und künftige E-Mails von ${sender} landen im Spam-Ordner. Sie können die Blockierung in den Einstellungen aufheben.`,
  delivery: "Spam",
  deliveryAbout: "Ein E-Mail-Programm mit POP3 sieht nur den Posteingang, nie den Spam-Ordner.",
  tag: "Spam mit [SPAM] im Betreff in den Posteingang zustellen",
  lists: { allow: "Zugelassene Absender", block: "Blockierte Absender" },
  about: {
    allow:
      "E-Mails dieser Absender landen nicht im Spam-Ordner, wenn der Server ihre Herkunft bestätigen kann. Das gilt auch für Personen, denen Sie geschrieben haben.",
    block: "E-Mails dieser Absender landen im Spam-Ordner. Die Absender erfahren das nicht.",
  },
  add: { allow: "Absender zulassen", block: "Absender blockieren" },
  submit: { allow: "Zulassen", block: "Blockieren" },
  empty: "Diese Liste ist leer.",
  sender: "Adresse oder Domain",
  senderHint: "Zum Beispiel anna@example.org oder example.org. Eine Domain schließt ihre Subdomains ein.",
  domain: "Ganze Domain",
  invalid: "Dies ist keine gültige Adresse oder Domain.",
  full: "Ihre Listen zugelassener und blockierter Absender sind voll. Entfernen Sie zuerst einen Absender.",
  removed: (sender) => `${sender} entfernt.`,
};

export const unsubscribe: Texts["unsubscribe"] = {
  list: "Diese Nachricht stammt von einer Mailingliste.",
  unsubscribe: "Abbestellen",
  question: (host) => `${host} wird gebeten, Ihnen keine Nachrichten dieser Liste mehr zu senden.`,
  done: "Sie haben diese Liste abbestellt.",
};

export const recovery: Texts["recovery"] = {
  about: (period) =>
    `Gelöschte Nachrichten bleiben hier bis zu ${period} lang und belegen nicht Ihren Speicherplatz. Neuere Entwürfe werden nicht aufbewahrt.`,
  off: "Dieser Server bewahrt gelöschte Nachrichten nicht auf.",
  none: "Es gibt keine gelöschten Nachrichten zum Wiederherstellen.",
  text: "Absender, Betreff oder Ordner",
  find: "Suchen",
  deleted: "Gelöscht",
  ages: {
    any: "Jederzeit",
    hour: "In der letzten Stunde",
    day: "In den letzten 24 Stunden",
    week: "In den letzten 7 Tagen",
  },
  dates: (deleted, received) => `Gelöscht: ${deleted} · empfangen: ${received}`,
  selectShown: "Alle angezeigten auswählen",
  more: "Mehr anzeigen",
  restore: "Wiederherstellen",
  restoreAll: "Alle wiederherstellen",
  restoreTitle: (what) => `${what} wiederherstellen`,
  target: "Wiederherstellen in",
  original: "Ursprünglicher Ordner",
  originalHint:
    "Aus dem Papierkorb gelöschte Nachrichten kehren dorthin zurück, wenn Sie keinen Ordner wählen. Ein fehlender Ordner wird neu erstellt.",
  restored: (what) => `${what} wiederhergestellt.`,
  restoredTo: (what, folder) => `${what} in „${folder}“ wiederhergestellt.`,
  openFolder: "Ordner öffnen",
  overQuota: (what) => `Der Speicherplatz reicht nicht für ${what}. Schaffen Sie Platz und versuchen Sie es erneut.`,
  notFound: (n) =>
    `${n === 1 ? "1 Nachricht ist" : `${count(n)} Nachrichten sind`} bereits wiederhergestellt oder abgelaufen.`,
};

export const delivery: Texts["delivery"] = {
  title: "Zustellung",
  states: {
    scheduled: "Geplant",
    queued: "Wird gesendet",
    deferred: "Wartet",
    held: "Angehalten",
    delivered: "Zugestellt",
    relayed: "Zugestellt",
    failed: "Fehlgeschlagen",
    canceled: "Abgebrochen",
    unknown: "Unbekannt",
  },
  acceptedBy: (host) => `angenommen von ${host}`,
  theirServer: "einem Server des Empfängers",
  heldForReview: "Zur Prüfung zurückgehalten",
  heldByAdministrator: "ein Administrator muss sie freigeben",
  nextAttempt: (time) => `nächster Versuch: ${time}`,
  willBeSent: (time) => `Diese Nachricht wird am ${time} gesendet.`,
  cancel: "Senden abbrechen",
  tooLate: "Zu spät: Die Nachricht wurde bereits gesendet.",
};

export const snooze: Texts["snooze"] = {
  snooze: "Zurückstellen",
  title: "Zurückstellen bis",
  later: "Später am Tag",
  tomorrow: "Morgen",
  weekend: "Dieses Wochenende",
  nextWeek: "Nächste Woche",
  custom: "Anderer Zeitpunkt",
  dateAndTime: "Datum und Uhrzeit",
  past: "Wählen Sie einen Zeitpunkt in der Zukunft.",
  snoozed: (time) => `Zurückgestellt bis ${time}`,
  until: (time) => `Bis ${time}`,
  woken: "Wieder im Posteingang",
  dismiss: "Ausblenden",
};

export const viewer: Texts["viewer"] = {
  previous: "Vorherige Datei",
  next: "Nächste Datei",
  download: "Herunterladen",
  newTab: "In neuem Tab öffnen",
  position: (at, all) => `${at} von ${all}`,
  unreadable:
    "Diese Datei kann nicht angezeigt werden. Sie ist vielleicht beschädigt oder hat einen anderen Typ, als ihr Name angibt.",
};
