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

/** A JSON value of localStorage. */
export function readItem<T>(key: string): T | undefined {
  try {
    return JSON.parse(localStorage.getItem(key) ?? "null") ?? undefined;
  } catch {
    return undefined;
  }
}

/** Undefined removes the key. Returns false if the browser refuses. */
export function writeItem(key: string, value: unknown): boolean {
  try {
    if (value === undefined) localStorage.removeItem(key);
    else localStorage.setItem(key, JSON.stringify(value));
    return true;
  } catch {
    return false;
  }
}
