import { type Signal, signal } from "@preact/signals";
import { session } from "../jmap/client";

/** A table that this browser keeps for the account, and that its tabs share. */
export function remembered<T>(name: string): Signal<Record<string, T>> {
  const key = `postino.${name} ${session().ownId}`;
  const table = signal<Record<string, T>>({});
  const read = (): void => {
    table.value = { ...JSON.parse(localStorage.getItem(key) ?? "{}") };
  };
  try {
    read();
    table.subscribe((value) => Object.keys(value).length > 0 && localStorage.setItem(key, JSON.stringify(value)));
    addEventListener("storage", (event) => event.key === key && read());
  } catch {
    // The browser refuses storage, so the table lasts until the page is closed.
  }
  return table;
}
