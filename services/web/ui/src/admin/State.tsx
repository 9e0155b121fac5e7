import type { JSX } from "preact";
import { language } from "../shared/i18n";
import { Badge, type Tone } from "../shared/Status";

/** Each state of the API with its tone, in English and in Italian. */
const STATES = {
  accepted: ["info", "Accepted", "Accettato"],
  active: ["success", "Active", "Attivo"],
  archiving: ["success", "Archiving", "Archiviazione attiva"],
  bounced: ["danger", "Bounced", "Respinto"],
  clientsCutOff: ["warning", "Clients cut off", "Client isolati"],
  complete: ["success", "Complete", "Completo"],
  creating: ["info", "Being created", "In creazione"],
  dead: ["danger", "No mailbox", "Nessuna casella"],
  deferred: ["warning", "Deferred", "Rinviato"],
  degraded: ["warning", "Degraded", "Degradato"],
  delivered: ["success", "Delivered", "Consegnato"],
  differs: ["warning", "Differs", "Diverso"],
  disabled: ["warning", "Disabled", "Disabilitato"],
  discarded: ["warning", "Discarded", "Scartato"],
  diskFull: ["danger", "Disk full", "Disco pieno"],
  done: ["success", "Done", "Riuscito"],
  down: ["danger", "Down", "Non risponde"],
  failed: ["danger", "Failed", "Non riuscito"],
  fenced: ["danger", "Fenced", "Isolato"],
  foreign: ["warning", "Not adopted", "Non adottato"],
  gap: ["danger", "Gap", "Lacuna"],
  gone: ["danger", "Removed", "Rimosso"],
  healthy: ["success", "Healthy", "Integro"],
  held: ["info", "Held", "Trattenuto"],
  hungDisk: ["danger", "Hung disk", "Disco bloccato"],
  incomplete: ["warning", "Incomplete", "Incompleto"],
  learning: ["warning", "Learning", "In apprendimento"],
  legalHold: ["info", "Legal hold", "Blocco legale"],
  linkDown: ["warning", "Link down", "Collegamento interrotto"],
  missing: ["danger", "Missing", "Mancante"],
  oldVolume: ["danger", "Old volume", "Volume obsoleto"],
  pending: ["info", "Pending", "In attesa"],
  queued: ["info", "Queued", "In coda"],
  readErrors: ["danger", "Read errors", "Errori di lettura"],
  refused: ["danger", "Refused", "Rifiutato"],
  removing: ["warning", "Being removed", "In rimozione"],
  replaced: ["warning", "Replaced", "Sostituito"],
  running: ["info", "Running", "In corso"],
  set: ["success", "Published", "Pubblicato"],
  room: ["info", "Room", "Sala"],
  shared: ["info", "Shared mailbox", "Casella condivisa"],
  slowDisk: ["warning", "Slow disk", "Disco lento"],
  stalled: ["danger", "Stalled", "In stallo"],
  starting: ["info", "Starting", "In avvio"],
  stopping: ["warning", "Stopping", "In arresto"],
  suspended: ["warning", "Suspended", "Sospeso"],
  tlsFailed: ["warning", "TLS failed", "Errore TLS"],
  unavailable: ["danger", "Unavailable", "Non disponibile"],
  unknown: ["warning", "Unknown", "Sconosciuto"],
  unreachable: ["danger", "Unreachable", "Irraggiungibile"],
  up: ["success", "Up", "Attivo"],
  waiting: ["info", "Waiting", "In attesa"],
} satisfies Record<string, [Tone, string, string]>;

export function State({ name }: { name: keyof typeof STATES }): JSX.Element {
  // A newer server may have states that this page does not know.
  const [tone, en, it] = STATES[name] ?? ["info", name, name];
  return <Badge tone={tone}>{language.value === "it" ? it : en}</Badge>;
}
