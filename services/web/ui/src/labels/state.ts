// The labels that web mail knows. JMAP has no list of an account's keywords, and gives each in lower case.
import { computed, signal } from "@preact/signals";
import type { Filed } from "../mail/emails";
import { preferences } from "../settings/preferences";
import { decode, encode, isKeyword, isLabel, type Label } from "./keyword";
import { t } from "./messages";

export const STANDARD = ["$label1", "$label2", "$label3", "$label4", "$label5"];

/** The keywords of the labels that lists have shown since the page was loaded. */
const seen = signal<string[]>([]);

export const keywordsOf = (emails: Filed[]): string[] =>
  [...new Set(emails.flatMap(({ keywords }) => Object.keys(keywords)))].filter(isLabel).sort();

export function noteLabels(emails: Filed[]): void {
  const fresh = keywordsOf(emails).filter((keyword) => !seen.peek().includes(keyword));
  if (fresh.length > 0) seen.value = [...seen.peek(), ...fresh];
}

export function labelFor(keyword: string): Label {
  const saved = preferences.value.labels.find((label) => label.keyword === keyword);
  return { keyword, name: t.standard[STANDARD.indexOf(keyword)] ?? saved?.name ?? decode(keyword) };
}

/** The saved and the seen labels and those of `more`, by name. */
export function listLabels(more: string[] = []): Label[] {
  const keywords = new Set([...preferences.value.labels.map(({ keyword }) => keyword), ...seen.value, ...more]);
  return [...keywords].map(labelFor).sort((a, b) => a.name.localeCompare(b.name));
}

export const offeredLabels = computed(() => listLabels(STANDARD));

export const findLabels = (name: string): Label[] =>
  offeredLabels.value.filter((label) => label.name.toLowerCase() === name.toLowerCase());

/** The keywords that a name, or a keyword itself, stands for in a search. */
export function findKeywords(text: string): string[] {
  const name = text.normalize();
  const keywords = [encode(name), name.toLowerCase(), ...findLabels(name).map(({ keyword }) => keyword)];
  return [...new Set(keywords)].filter(isKeyword);
}
