// Translated by a language model.
import { count } from "../../shared/format";
import type { Texts } from "../texts";

export const labels: Texts["labels"] = {
  labels: "Libellés",
  edit: "Libellés…",
  newLabel: "Nouveau libellé",
  addLabel: "Ajouter le libellé",
  apply: "Appliquer",
  changed: "Libellés modifiés.",
  standard: ["Important", "Travail", "Personnel", "À faire", "Plus tard"],
  tooLong: (limit) =>
    `Ce nom est trop long. La limite est de ${limit} caractères, et un caractère accentué ou d’une autre écriture compte pour 6 ou plus.`,
  reserved: "Les logiciels de messagerie utilisent ce nom pour les indésirables. Choisissez-en un autre.",
  about: "Ces libellés sont toujours proposés. Si vous en retirez un ici, ses messages le conservent.",
  answered: "Répondu",
  forwarded: "Transféré",
  high: "Importance haute",
  low: "Importance basse",
  receipt: "Accusé de lecture demandé. Le webmail n’en envoie pas.",
};

export const junk: Texts["junk"] = {
  why: "Pourquoi ce message est-il dans les indésirables ?",
  reasons: {
    "blocked-sender": "Vous avez bloqué cet expéditeur ou son domaine.",
    reported: "Vous ou un collègue en avez placé une copie dans les indésirables.",
    gtube: "Il contient la chaîne GTUBE, qui sert à tester les filtres antispam.",
    content: "Il ressemble à des messages signalés comme indésirables.",
    "dmarc-fail": "Il ne provient peut-être pas de l’adresse indiquée (DMARC).",
    "dmarc-quarantine": "Le domaine de l’expéditeur demande de traiter le courrier non vérifié comme indésirable.",
    "forged-domain": "Il indique une adresse de ce serveur, mais vient de l’extérieur et n’a pas pu être vérifié.",
    gateway: "La passerelle de messagerie l’a classé comme indésirable.",
    "forged-name": "Le nom de l’expéditeur montre une adresse de ce serveur, mais le message vient d’une autre.",
    "unreachable-domain": "Le domaine de l’expéditeur n’existe pas ou ne reçoit pas de courrier.",
    "unused-domain": "Le domaine de l’expéditeur déclare ne pas envoyer de courrier.",
    "spf-fail": "Il provient d’un serveur non autorisé par le domaine de l’expéditeur (SPF).",
    "dkim-fail": "Sa signature n’est pas valide (DKIM).",
    "no-reverse-dns": "Le serveur qui l’a envoyé n’a pas de nom confirmé.",
    "invalid-helo": "Le serveur qui l’a envoyé a donné un nom non valide.",
    "unknown-helo": "Le serveur qui l’a envoyé a donné un nom qui n’existe pas.",
    "dns-list": "Le serveur ou le domaine qui l’a envoyé figure sur une liste de sources de spam.",
    rspamd: "L’analyse antispam l’a classé comme indésirable.",
    milter: "Un filtre de ce serveur l’a classé comme indésirable.",
  },
  otherReason: "Le filtre antispam l’a classé comme indésirable.",
  moved:
    "Le filtre antispam ne l’a pas placé ici. Il a été déplacé par vous, votre client de messagerie ou l’un de vos filtres.",
  unrecorded:
    "Aucun motif n’a été enregistré. Il a peut-être été déplacé par vous, votre client de messagerie ou un filtre.",
  words: "Mots les plus déterminants :",
  allow: "Toujours autoriser l’expéditeur",
  allowed: (sender) => `Le courrier vérifié de ${sender} n’ira plus dans les indésirables.`,
  unverified: "L’autorisation d’un expéditeur ne vaut que pour le courrier vérifié, et ce message ne l’est pas.",
  block: "Bloquer l’expéditeur",
  blockQuestion: (sender) =>
    `Ce message et les prochains de ${sender} iront dans les indésirables. Vous pouvez débloquer l’expéditeur dans les paramètres.`,
  delivery: "Spam",
  deliveryAbout: "Un client de messagerie qui utilise POP3 ne voit que la boîte de réception, jamais les indésirables.",
  tag: "Distribuer le spam dans la boîte de réception, avec [SPAM] dans l’objet",
  lists: { allow: "Expéditeurs autorisés", block: "Expéditeurs bloqués" },
  about: {
    allow:
      "Leur courrier ne va pas dans les indésirables si le serveur peut en vérifier l’expéditeur. Il en va de même pour les personnes à qui vous avez écrit.",
    block: "Leur courrier va dans les indésirables. Ils n’en sont pas informés.",
  },
  add: { allow: "Autoriser un expéditeur", block: "Bloquer un expéditeur" },
  submit: { allow: "Autoriser", block: "Bloquer" },
  empty: "Cette liste est vide.",
  sender: "Adresse ou domaine",
  senderHint: "Par exemple, anne@example.org ou example.org. Un domaine inclut ses sous-domaines.",
  domain: "Domaine entier",
  invalid: "Ce n’est pas une adresse ou un domaine valide.",
  full: "Vos listes d’expéditeurs autorisés et bloqués sont pleines. Retirez d’abord un expéditeur.",
  removed: (sender) => `Vous avez retiré ${sender}.`,
};

export const unsubscribe: Texts["unsubscribe"] = {
  list: "Ce message provient d’une liste de diffusion.",
  unsubscribe: "Se désabonner",
  question: (host) => `Il sera demandé à ${host} de ne plus vous envoyer les messages de cette liste.`,
  done: "Votre abonnement à cette liste est résilié.",
};

export const recovery: Texts["recovery"] = {
  about: (period) =>
    `Les messages supprimés restent ici ${period} au plus et n’occupent pas votre espace de stockage. Les brouillons récents ne sont pas conservés.`,
  off: "Ce serveur ne conserve pas les messages supprimés.",
  none: "Aucun message supprimé à récupérer.",
  text: "Expéditeur, objet ou dossier",
  find: "Rechercher",
  deleted: "Supprimés",
  ages: { any: "À tout moment", hour: "Depuis une heure", day: "Depuis 24 heures", week: "Depuis 7 jours" },
  dates: (deleted, received) => `Supprimé : ${deleted} · reçu : ${received}`,
  selectShown: "Sélectionner les messages affichés",
  more: "Afficher plus",
  restore: "Restaurer",
  restoreAll: "Tout restaurer",
  restoreTitle: (what) => `Restaurer ${what}`,
  target: "Restaurer dans",
  original: "Dossier d’origine",
  originalHint:
    "Les messages supprimés de la corbeille y retournent, sauf si vous choisissez un dossier. Un dossier manquant est recréé.",
  restored: (what) => `Vous avez restauré ${what}.`,
  restoredTo: (what, folder) => `Vous avez restauré ${what} dans « ${folder} ».`,
  openFolder: "Ouvrir le dossier",
  overQuota: (what) => `L’espace de stockage est insuffisant pour ${what}. Libérez de l’espace et réessayez.`,
  notFound: (n) =>
    n < 2
      ? `${n} message a déjà été restauré ou a expiré.`
      : `${count(n)} messages ont déjà été restaurés ou ont expiré.`,
};

export const delivery: Texts["delivery"] = {
  title: "Distribution",
  states: {
    scheduled: "Programmé",
    queued: "Envoi en cours",
    deferred: "En attente",
    held: "Retenu",
    delivered: "Distribué",
    relayed: "Distribué",
    failed: "Échec",
    canceled: "Annulé",
    unknown: "Inconnu",
  },
  acceptedBy: (host) => `accepté par ${host}`,
  theirServer: "le serveur du destinataire",
  heldForReview: "Retenu pour vérification",
  heldByAdministrator: "un administrateur doit le libérer",
  nextAttempt: (time) => `prochaine tentative le ${time}`,
  willBeSent: (time) => `Ce message sera envoyé le ${time}.`,
  cancel: "Annuler l’envoi",
  tooLate: "Trop tard : le message a déjà été envoyé.",
};

export const snooze: Texts["snooze"] = {
  snooze: "Mettre en attente",
  title: "Mettre en attente jusqu’à",
  later: "Plus tard aujourd’hui",
  tomorrow: "Demain",
  weekend: "Ce week-end",
  nextWeek: "La semaine prochaine",
  custom: "Autre date",
  dateAndTime: "Date et heure",
  past: "Choisissez une date à venir.",
  snoozed: (time) => `En attente jusqu’au ${time}`,
  until: (time) => `Retour : ${time}`,
  woken: "De retour après mise en attente",
  dismiss: "Masquer",
};

export const viewer: Texts["viewer"] = {
  previous: "Fichier précédent",
  next: "Fichier suivant",
  download: "Télécharger",
  newTab: "Ouvrir dans un nouvel onglet",
  position: (at, all) => `${at} sur ${all}`,
  unreadable: "Impossible d’afficher ce fichier. Il est peut-être endommagé, ou d’un autre type que son nom l’indique.",
};
