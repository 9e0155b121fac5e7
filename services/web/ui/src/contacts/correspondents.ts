// Suggestions from a search of the open account's mail: people who have written, and addresses at a domain.
import { distinct, isValid, keyOf } from "../compose/addresses";
import { batch, type Call, ref } from "../jmap/client";
import type { Address, GetResponse } from "../jmap/types";
import { findRole } from "../mail/mailboxes";
import { NEWEST_FIRST } from "../mail/order";
import { type Filter, phrase } from "../mail/search";
import { withoutOverrides } from "../mail/text";
import { folded } from "../shared/folded";
import { LIMIT, type Suggestion } from "./completion";

/** Shorter text matches most mail. */
const MIN_LENGTH = 3;
/** The newest matches that are read, of sent and of received mail. */
const SAMPLE = 50;
const UNATTENDED = /^(?:(?:do[._-]?not|no)[._-]?reply|mailer-daemon)\b/i;

type Found = GetResponse<Partial<Record<"from" | "to" | "cc", Address[] | null>>>;

const words = (text: string): string => ` ${folded(text)}`.replace(/[^\p{L}\p{N}]+/gu, " ");

/** Whether an address is worth suggesting for this text. */
export const fitting =
  (text: string) =>
  (address: Address): boolean =>
    isValid(address) &&
    !UNATTENDED.test(address.email) &&
    [address.name ?? "", address.email].some((own) => words(own).includes(words(text)));

/** Recipients and then senders, each by the number of messages. */
async function search(text: string): Promise<Address[]> {
  const wanted = phrase(text);
  const lookUp = (index: number, filter: Filter, properties: string[]): [Call, Call] => [
    ["Email/query", { filter, sort: NEWEST_FIRST, limit: SAMPLE }],
    ["Email/get", { "#ids": ref(index, "Email/query", "/ids"), properties }],
  ];
  const ignored = (["junk", "trash", "sent", "drafts"] as const).flatMap((role) => findRole(role)?.id ?? []);
  const addressed = { operator: "OR", conditions: [{ to: wanted }, { cc: wanted }] };
  const sentId = findRole("sent")?.id;
  const [, received, , sent] = await batch<Found[]>(
    ...lookUp(0, { from: wanted, inMailboxOtherThan: ignored }, ["from"]),
    ...(sentId ? lookUp(2, { operator: "AND", conditions: [{ inMailbox: sentId }, addressed] }, ["to", "cc"]) : []),
  );
  return [sent, received].flatMap((found) => {
    const all = (found?.list ?? []).flatMap(({ from, to, cc }) => [from, to, cc].flatMap((list) => list ?? []));
    const counts = new Map<string, number>();
    for (const address of all) counts.set(keyOf(address), (counts.get(keyOf(address)) ?? 0) + 1);
    return distinct(all.filter(fitting(text))).sort(
      (a, b) => (counts.get(keyOf(b)) ?? 0) - (counts.get(keyOf(a)) ?? 0),
    );
  });
}

/** Searches run one at a time, so that typing cannot use up the account's concurrent requests. */
let running: Promise<Address[]> = Promise.resolve([]);

/** Fills the free places after `known`. Anyone can send mail under any name, so a sender never precedes those. */
export async function withCorrespondents(
  known: Suggestion[],
  text: string,
  isWanted: () => boolean,
): Promise<Suggestion[]> {
  if (text.length < MIN_LENGTH || known.length >= LIMIT) return known;
  running = running.then(() => (isWanted() ? search(text) : [])).catch(() => []);
  const found = distinct(
    await running,
    known.filter(({ members }) => !members),
  );
  return [...known, ...found.map(({ name, email }) => ({ name: name && withoutOverrides(name), email }))].slice(
    0,
    LIMIT,
  );
}
