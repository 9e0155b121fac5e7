// The conditions and actions of a mail flow rule: their names, their controls, and their values as text.
import { size } from "../../shared/format";
import { messages } from "../../shared/i18n";
import type { Schemas } from "../types";

export type Settings = Schemas["MailRuleSettings"];

export const CONDITIONS = {
  directions: "directions",
  senders: "list",
  exceptSenders: "list",
  recipients: "list",
  exceptRecipients: "list",
  members: "list",
  exceptMembers: "list",
  headers: "lines",
  attachments: "list",
  largerThan: "size",
  forwarded: "choice",
  spam: "choice",
} as const;

export const ACTIONS = {
  reject: "text",
  quarantine: "days",
  copy: "list",
  setHeaders: "lines",
  removeHeaders: "list",
  setSender: "text",
  tag: "text",
  footer: "area",
  footerHtml: "area",
  stop: "flag",
} as const;

export const KINDS = { ...CONDITIONS, ...ACTIONS };
export type Part = keyof typeof KINDS;
export const DIRECTIONS = ["incoming", "internal", "outgoing"] as const;
export const MIB = 1 << 20;

export const labels = messages<Record<Part, string>>("rulePartsLabels", {
  directions: "Direction",
  senders: "Sender",
  exceptSenders: "Except sender",
  recipients: "Recipient",
  exceptRecipients: "Except recipient",
  members: "Account or group",
  exceptMembers: "Except account or group",
  headers: "Header field",
  attachments: "Attachment",
  largerThan: "Larger than",
  forwarded: "Forwarded",
  spam: "Spam",
  reject: "Reject",
  quarantine: "Quarantine",
  copy: "Journal to",
  setHeaders: "Set header field",
  removeHeaders: "Remove header field",
  setSender: "Set the sender",
  tag: "Tag the subject",
  footer: "Footer",
  footerHtml: "HTML footer",
  stop: "Skip later rules",
});

export const words = messages("rulePartsWords", {
  incoming: "Incoming",
  internal: "Internal",
  outgoing: "Outgoing",
  yes: "Yes",
  no: "No",
  hidden: "an address in another domain",
  days: (days: number): string => (days === 1 ? "1 day" : `${days} days`),
});

export const partsOf = (group: Partial<typeof KINDS>): Part[] => Object.keys(group) as Part[];

export function isSet(settings: Settings, part: Part): boolean {
  const value = settings[part];
  if (Array.isArray(value)) return value.length > 0;
  return value !== null && value !== undefined && (value !== false || KINDS[part] === "choice");
}

/** A part that is set, with its value. */
export function partText(settings: Settings, part: Part): string {
  const value = settings[part];
  const item = (it: string): string =>
    part === "directions" ? (words[it as (typeof DIRECTIONS)[number]] ?? it) : it || words.hidden;
  let shown = "";
  if (Array.isArray(value)) shown = value.map(item).join(", ");
  else if (typeof value === "string") shown = value.length > 60 ? `${value.slice(0, 60)}…` : value;
  else if (typeof value === "number") shown = size(value);
  else if (KINDS[part] === "choice") shown = value ? words.yes : words.no;
  else if (part === "quarantine" && settings.quarantineDays) shown = words.days(settings.quarantineDays);
  return shown ? `${labels[part]}: ${shown}` : labels[part];
}
