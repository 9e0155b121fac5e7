// Translated by a language model.
import { count } from "../../shared/format";
import type { Texts } from "../texts";

export const labels: Texts["labels"] = {
  labels: "Etiquetas",
  edit: "Etiquetas…",
  newLabel: "Nueva etiqueta",
  addLabel: "Añadir etiqueta",
  apply: "Aplicar",
  changed: "Etiquetas cambiadas.",
  standard: ["Importante", "Trabajo", "Personal", "Por hacer", "Más tarde"],
  tooLong: (limit) =>
    `Este nombre es demasiado largo. El límite es de ${limit} caracteres, y uno con acento o de otra escritura cuenta como 6 o más.`,
  reserved: "Los clientes de correo usan este nombre para el spam. Hace falta otro.",
  about: "Estas etiquetas siempre aparecen en la lista. Al quitar una aquí, sus mensajes la conservan.",
  answered: "Respondido",
  forwarded: "Reenviado",
  high: "Importancia alta",
  low: "Importancia baja",
  receipt: "Confirmación de lectura solicitada. El correo web no envía ninguna.",
};

export const junk: Texts["junk"] = {
  why: "¿Por qué está este mensaje en Spam?",
  reasons: {
    "blocked-sender": "Bloqueaste a este remitente o su dominio.",
    reported: "Tú o un colega movió una copia a Spam.",
    gtube: "Contiene la cadena GTUBE, que sirve para probar filtros de spam.",
    content: "Se parece a mensajes marcados como spam.",
    "dmarc-fail": "Puede que no provenga de la dirección indicada (DMARC).",
    "dmarc-quarantine": "El dominio del remitente pide tratar como spam el correo no verificado.",
    "forged-domain": "Indica una dirección de este servidor, pero llegó de fuera y no se pudo verificar.",
    gateway: "La puerta de enlace de correo lo clasificó como spam.",
    "forged-name": "El nombre del remitente muestra una dirección de este servidor, pero el mensaje llegó de otra.",
    "unreachable-domain": "El dominio del remitente no existe o no recibe correo.",
    "unused-domain": "El dominio del remitente declara que no envía correo.",
    "spf-fail": "Llegó de un servidor no autorizado por el dominio del remitente (SPF).",
    "dkim-fail": "Su firma no es válida (DKIM).",
    "no-reverse-dns": "El servidor que lo envió no tiene un nombre confirmado.",
    "invalid-helo": "El servidor que lo envió dio un nombre no válido.",
    "unknown-helo": "El servidor que lo envió dio un nombre que no existe.",
    "dns-list": "El servidor o dominio que lo envió está en una lista de fuentes de spam.",
    rspamd: "El analizador de spam lo clasificó como spam.",
    milter: "Un filtro de este servidor lo clasificó como spam.",
  },
  otherReason: "El filtro de spam lo clasificó como spam.",
  moved: "El filtro de spam no lo puso aquí. Lo moviste tú, tu cliente de correo o uno de tus filtros.",
  unrecorded: "No se registró ningún motivo. Puede que lo hayas movido tú, tu cliente de correo o un filtro.",
  words: "Palabras que más influyeron:",
  allow: "Permitir siempre al remitente",
  allowed: (sender) => `El correo verificado de ${sender} no irá a Spam.`,
  unverified: "Permitir a un remitente solo se aplica al correo verificado, y este mensaje no lo está.",
  block: "Bloquear al remitente",
  blockQuestion: (sender) =>
    `Este mensaje y el correo futuro de ${sender} irán a Spam. Puedes desbloquear al remitente en la configuración.`,
  delivery: "Spam",
  deliveryAbout: "Un cliente de correo que usa POP3 solo ve la bandeja de entrada, nunca la carpeta Spam.",
  tag: "Entregar el spam en la bandeja de entrada, con [SPAM] en el asunto",
  lists: { allow: "Remitentes permitidos", block: "Remitentes bloqueados" },
  about: {
    allow:
      "Su correo no va a Spam si el servidor puede verificar quién lo envió. Lo mismo se aplica a las personas a las que has escrito.",
    block: "Su correo va a Spam. No se les avisa.",
  },
  add: { allow: "Permitir un remitente", block: "Bloquear un remitente" },
  submit: { allow: "Permitir", block: "Bloquear" },
  empty: "Esta lista está vacía.",
  sender: "Dirección o dominio",
  senderHint: "Por ejemplo, ana@example.org o example.org. Un dominio incluye sus subdominios.",
  domain: "Todo el dominio",
  invalid: "No es una dirección ni un dominio válidos.",
  full: "Tus listas de remitentes permitidos y bloqueados están llenas. Quita primero un remitente.",
  removed: (sender) => `Se quitó ${sender}.`,
};

export const unsubscribe: Texts["unsubscribe"] = {
  list: "Este mensaje proviene de una lista de correo.",
  unsubscribe: "Cancelar suscripción",
  question: (host) => `Se pedirá a ${host} que deje de enviarte los mensajes de esta lista.`,
  done: "Cancelaste tu suscripción a esta lista.",
};

export const recovery: Texts["recovery"] = {
  about: (period) =>
    `Los mensajes eliminados permanecen aquí un máximo de ${period} y no ocupan tu almacenamiento. Los borradores recientes no se conservan.`,
  off: "Este servidor no conserva los mensajes eliminados.",
  none: "No hay mensajes eliminados que recuperar.",
  text: "Remitente, asunto o carpeta",
  find: "Buscar",
  deleted: "Eliminados",
  ages: {
    any: "En cualquier momento",
    hour: "En la última hora",
    day: "En las últimas 24 horas",
    week: "En los últimos 7 días",
  },
  dates: (deleted, received) => `Eliminado: ${deleted} · recibido: ${received}`,
  selectShown: "Seleccionar todos los mostrados",
  more: "Mostrar más",
  restore: "Restaurar",
  restoreAll: "Restaurar todo",
  restoreTitle: (what) => `Restaurar ${what}`,
  target: "Restaurar en",
  original: "Carpeta original",
  originalHint:
    "Los mensajes eliminados de la papelera vuelven a ella, salvo que elijas una carpeta. Si falta una carpeta, se crea de nuevo.",
  restored: (what) => `Restauraste ${what}.`,
  restoredTo: (what, folder) => `Restauraste ${what} en ${folder}.`,
  openFolder: "Abrir carpeta",
  overQuota: (what) => `No hay espacio suficiente para ${what}. Libera espacio e inténtalo de nuevo.`,
  notFound: (n) =>
    n === 1 ? "1 mensaje ya se restauró o caducó." : `${count(n)} mensajes ya se restauraron o caducaron.`,
};

export const delivery: Texts["delivery"] = {
  title: "Entrega",
  states: {
    scheduled: "Programado",
    queued: "Enviando",
    deferred: "En espera",
    held: "Retenido",
    delivered: "Entregado",
    relayed: "Entregado",
    failed: "No entregado",
    canceled: "Cancelado",
    unknown: "Desconocido",
  },
  acceptedBy: (host) => `aceptado por ${host}`,
  theirServer: "el servidor del destinatario",
  heldForReview: "Retenido para revisión",
  heldByAdministrator: "un administrador debe liberarlo",
  nextAttempt: (time) => `próximo intento: ${time}`,
  willBeSent: (time) => `Este mensaje se enviará el ${time}.`,
  cancel: "Cancelar envío",
  tooLate: "Demasiado tarde: el mensaje ya se envió.",
};

export const snooze: Texts["snooze"] = {
  snooze: "Posponer",
  title: "Posponer hasta",
  later: "Hoy, más tarde",
  tomorrow: "Mañana",
  weekend: "Este fin de semana",
  nextWeek: "La próxima semana",
  custom: "Otro momento",
  dateAndTime: "Fecha y hora",
  past: "Elige un momento futuro.",
  snoozed: (time) => `Pospuesto hasta el ${time}`,
  until: (time) => `Vuelve: ${time}`,
  woken: "De vuelta de Pospuestos",
  dismiss: "Ocultar",
};

export const viewer: Texts["viewer"] = {
  previous: "Archivo anterior",
  next: "Archivo siguiente",
  download: "Descargar",
  newTab: "Abrir en una pestaña nueva",
  position: (at, all) => `${at} de ${all}`,
  unreadable:
    "No se puede mostrar este archivo. Puede estar dañado o ser de un tipo distinto del que indica su nombre.",
};
