import { type Signal, signal } from "@preact/signals";

/** A choice that this browser remembers. The first value is the default. */
export function stored<T extends string>(name: string, values: readonly [T, ...T[]]): Signal<T> {
  const key = `postino.${name}`;
  const choice = signal(values[0]);
  try {
    choice.value = values.find((value) => value === localStorage.getItem(key)) ?? values[0];
    choice.subscribe((value) => localStorage.setItem(key, value));
  } catch {
    // The browser refuses storage, so the choice lasts until the page is closed.
  }
  return choice;
}

/** The keys of localStorage that begin with this. None if the browser refuses storage. */
export function storedKeys(prefix: string): string[] {
  try {
    return Object.keys(localStorage).filter((key) => key.startsWith(prefix));
  } catch {
    return [];
  }
}

/** Empty if the key is missing, or the browser refuses storage. */
export function readText(key: string): string {
  try {
    return localStorage.getItem(key) ?? "";
  } catch {
    return "";
  }
}

/** A JSON value of localStorage. */
export function readItem<T>(key: string): T | undefined {
  try {
    return JSON.parse(readText(key) || "null") ?? undefined;
  } catch {
    return undefined;
  }
}

/** Undefined removes the key. Returns false if the browser refuses. */
export function writeText(key: string, text: string | undefined): boolean {
  try {
    if (text === undefined) localStorage.removeItem(key);
    else localStorage.setItem(key, text);
    return true;
  } catch {
    return false;
  }
}

export const writeItem = (key: string, value: unknown): boolean => writeText(key, JSON.stringify(value));
