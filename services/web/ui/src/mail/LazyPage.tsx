import type { JSX } from "preact";
import { useLoad } from "../shared/hooks";
import { common } from "../shared/messages";
import { Await } from "../shared/Status";

const PAGES = {
  settings: async () => (await import("../settings/Settings")).Settings,
  recover: async () => (await import("../recovery/Recovery")).Recovery,
  calendar: async () => (await import("../calendar/Calendar")).Calendar,
  contacts: async () => (await import("../contacts/Contacts")).Contacts,
};

/** A page whose script is not part of the first load. */
export function LazyPage({ name }: { name: keyof typeof PAGES }): JSX.Element {
  const load = () => PAGES[name]().catch(() => Promise.reject(new Error(common.offline)));
  // A browser does not repeat a failed import, and an upgrade renames the file: only a reload helps.
  const loaded = { ...useLoad(load, name), reload: () => location.reload() };
  return <Await value={loaded}>{(Page) => <Page />}</Await>;
}
