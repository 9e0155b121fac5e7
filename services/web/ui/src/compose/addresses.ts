import type { Address } from "../jmap/types";

const ATOM = String.raw`[^\s\p{C}()<>\[\]:;@\\,."]+`;
const QUOTED = String.raw`"(?:[^"\\\p{C}]|\\[ -~])+"`;
const LABEL = String.raw`[\p{L}\p{N}](?:[\p{L}\p{M}\p{N}-]*[\p{L}\p{M}\p{N}])?`;
// RFC 5321 section 4.1.2, with RFC 6531's UTF-8.
const MAILBOX = new RegExp(String.raw`^(?:${ATOM}(?:\.${ATOM})*|${QUOTED})@${LABEL}(?:\.${LABEL})*$`, "u");

export function isValid({ email }: Address): boolean {
  return email.length <= 254 && MAILBOX.test(email);
}

export const keyOf = ({ email }: { email: string }): string => email.toLowerCase();

/** Each address once, without those in `except`. */
export function distinct(list: Address[], except: { email: string }[] = []): Address[] {
  const seen = new Set(except.map(keyOf));
  return list.filter((address) => !seen.has(keyOf(address)) && seen.add(keyOf(address)));
}

export function formatAddress({ name, email }: Address): string {
  if (!name) return email;
  return `${/[()<>[\]:;@\\,"]/.test(name) ? `"${name.replace(/["\\]/g, "\\$&")}"` : name} <${email}>`;
}

export const formatList = (list: Address[]): string => list.map(formatAddress).join(", ");

function parseOne(text: string): Address[] {
  // Outlook puts quotes around an address.
  const bare = (email: string): string =>
    email
      .trim()
      .replace(/^(['"])(.+@.+)\1$/, "$2")
      .replace(/^mailto:/i, "");
  const named = /^(.*)<([^<>]*)>$/.exec(text);
  if (named) {
    const phrase = (named[1] ?? "").trim();
    const name = /^".*"$/.test(phrase) ? phrase.slice(1, -1).replace(/\\(.)/g, "$1") : phrase;
    return [{ name: name || null, email: bare(named[2] ?? "") || text }];
  }
  const words = text.split(/\s+/).map((word) => ({ name: null, email: bare(word) }));
  return words.every(isValid) ? words : [{ name: null, email: text }];
}

/** Parses a typed or pasted list. Text that is no address becomes an invalid entry, so that the user sees it. */
export function parseList(text: string): Address[] {
  // Some clients do not quote the comma in "Surname, Name <address>".
  const entries =
    text.match(
      /[^,;\t\r\n@<>"]*[^\s,;@<>"] *, *[^\s,;@<>"][^,;\t\r\n@<>"]*<[^<>,;\r\n]*>|(?:"(?:[^"\\\r\n]|\\.)*"|[^,;\t\r\n])+/g,
    ) ?? [];
  return entries.map((entry) => entry.trim()).flatMap((entry) => (entry ? parseOne(entry) : []));
}

/** It is written with an empty domain, so that no client completes it. The server reads it without the "@". */
const PLACEHOLDER = "invalid";

/** A saved draft keeps an invalid entry as the display name of a placeholder, where any text is allowed. */
export const toSaved = (address: Address): Address =>
  isValid(address) ? address : { name: formatAddress(address), email: `${PLACEHOLDER}@` };

export const fromSaved = (list: Address[] | null): Address[] =>
  (list ?? []).flatMap((address) =>
    address.email === PLACEHOLDER && address.name ? parseList(address.name) : address,
  );
