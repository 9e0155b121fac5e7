// The queue in localStorage. Each action has its own key, so tabs do not overwrite each other.

import { randomId } from "../compose/content";
import { readSealed } from "../offline/sealed";
import { readItem, storedKeys, writeItem } from "../shared/stored";
import type { Action } from "./Queue";

export const ACTION = "postino.action ";
const SEQUENCE = "postino.sequence";

/** A key continues with the account's id, because an address can be reused, and then the action's. */
export const prefixOf = (address: string | undefined): string => `${ACTION}${address} `;

export const readActions = (prefix: string): Action[] =>
  storedKeys(prefix).flatMap((key) => readSealed<Action>(key) ?? []);

let last = { client: randomId().slice(0, 16), number: 0 };

/** The next value of Postino-Sequence. The time keeps apart two tabs that read the same last number. */
export function nextSequence(lane: string): string {
  const { client, number } = readItem<typeof last>(SEQUENCE) ?? last;
  last = { client, number: Math.max(number + 1, last.number + 1, Date.now()) };
  writeItem(SEQUENCE, last);
  return `${client}-${lane.replace(/[^\w-]/g, "").slice(0, 40)} ${last.number}`;
}
