// The parts of JSContact (RFC 9553) that web mail shows, and edits that leave the rest alone.

import { pointer } from "../jmap/client";

type Flags = Record<string, boolean>;

export interface Component {
  kind: string;
  value: string;
}

/** A name, or an entry of any of a card's maps. */
export interface Entry extends Partial<Record<TextKey | "full" | "kind" | "label" | "blobId" | "mediaType", string>> {
  contexts?: Flags;
  features?: Flags;
  pref?: number;
  components?: Component[];
  units?: { name: string }[];
  date?: { year?: number; month?: number; day?: number; utc?: string };
}

export type TextKey = "address" | "number" | "uri" | "name" | "note";

const MAPS = [
  "emails",
  "phones",
  "addresses",
  "links",
  "nicknames",
  "organizations",
  "titles",
  "notes",
  "anniversaries",
  "media",
] as const;
export type MapName = (typeof MAPS)[number];

export interface Draft extends Partial<Record<MapName, Record<string, Entry>>> {
  addressBookIds: Flags;
  name?: Entry;
  members?: Flags;
  keywords?: Flags;
}

export interface Card extends Draft {
  id: string;
  uid: string;
}

/** By preference. */
export const entriesOf = (card: Draft, map: MapName): Entry[] =>
  Object.values(card[map] ?? {}).sort((a, b) => (a.pref ?? 101) - (b.pref ?? 101));

export const bookOf = (card: Draft): string => Object.keys(card.addressBookIds)[0] ?? "";
export const emailOf = (card: Draft): string => entriesOf(card, "emails")[0]?.address ?? "";

/** The components of these kinds, in the order of the kinds. */
export const part = (entry: Entry | undefined, ...kinds: string[]): string =>
  kinds
    .flatMap((kind) => entry?.components?.filter((own) => own.kind === kind).map(({ value }) => value) ?? [])
    .join(" ");

/** Replaces the components of these kinds with one of the last kind. `full` would be out of date. */
export function withPart(entry: Entry | undefined, kinds: string[], value: string): Entry {
  const others = entry?.components?.filter(({ kind }) => !kinds.includes(kind) && kind !== "separator") ?? [];
  const components = value ? [...others, { kind: kinds.at(-1) ?? "", value }] : others;
  const order = { isOrdered: undefined, defaultSeparator: undefined };
  return { ...entry, ...order, full: undefined, components };
}

export function nameOf(card: Draft): string {
  const [organization, nickname, phone] = (["organizations", "nicknames", "phones"] as const).map(
    (map) => entriesOf(card, map)[0],
  );
  const parts = part(card.name, "title", "given", "given2", "surname", "surname2", "credential");
  return card.name?.full || parts || organization?.name || nickname?.name || emailOf(card) || phone?.number || "";
}

export function addressText(entry: Entry): string {
  const lines = [["number", "name"], ["apartment"], ["postOfficeBox"], ["postcode", "locality", "region"], ["country"]];
  return (
    lines
      .map((kinds) => part(entry, ...kinds))
      .filter(Boolean)
      .join("\n") ||
    (entry.full ?? "")
  );
}

const bare = (uid: string): string => uid.replace(/^urn:uuid:/, "");

/** The key under which a group lists the card. */
export const memberKey = (group: Card, card: Card): string | undefined =>
  Object.keys(group.members ?? {}).find((uid) => bare(uid) === bare(card.uid));

/** An id that sorts after the others, as a new entry should. */
export function newId(map: Record<string, Entry> = {}): string {
  let time = Date.now();
  while (`w${time.toString(36)}` in map) time++;
  return `w${time.toString(36)}`;
}

function hasContent({ address, number, uri, name, note, full, blobId, components, units, date }: Entry): boolean {
  return (
    [address, number, uri, name, note, full, blobId].some((text) => text?.trim()) ||
    Boolean(components?.length || units?.length || date)
  );
}

const isSame = (a: unknown, b: unknown): boolean => JSON.stringify(a) === JSON.stringify(b);

/** Names only the changed entries, so another client's change to the others stays. Emptied entries are removed. */
export function patchOf(old: Draft, edited: Draft): Record<string, unknown> {
  const patch: Record<string, unknown> = {};
  if (!isSame(old.addressBookIds, edited.addressBookIds)) patch.addressBookIds = edited.addressBookIds;
  if (!isSame(old.name, edited.name)) patch.name = edited.name && hasContent(edited.name) ? edited.name : null;
  for (const map of MAPS) {
    const [before, after] = [old[map], edited[map]];
    for (const id of Object.keys({ ...before, ...after })) {
      const entry = after?.[id];
      const value = entry && hasContent(entry) ? entry : null;
      if (isSame(before?.[id], entry) || !(value || before?.[id])) continue;
      if (before) patch[pointer(map, id)] = value;
      else patch[map] = { ...(patch[map] as object), [id]: value };
    }
  }
  return patch;
}
