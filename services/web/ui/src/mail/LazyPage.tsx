import type { JSX } from "preact";
import { type Loaded, useLoad } from "../shared/hooks";
import { common } from "../shared/messages";
import { Await } from "../shared/Status";

const PAGES = {
  settings: async () => (await import("../settings/Settings")).Settings,
  recover: async () => (await import("../recovery/Recovery")).Recovery,
  calendar: async () => (await import("../calendar/Calendar")).Calendar,
  contacts: async () => (await import("../contacts/Contacts")).Contacts,
};

/** Loads a script that is not part of the first load. */
export function useScript<T>(load: () => Promise<T>, key = ""): Loaded<T> {
  const loaded = useLoad(() => load().catch(() => Promise.reject(new Error(common.offline))), key);
  // A browser does not repeat a failed import, and an upgrade renames the file: only a reload helps.
  return { ...loaded, reload: () => location.reload() };
}

export function LazyPage({ name }: { name: keyof typeof PAGES }): JSX.Element {
  return <Await value={useScript(PAGES[name], name)}>{(Page) => <Page />}</Await>;
}
