import type { JSX } from "preact";
import { useLoad } from "../shared/hooks";
import { Await } from "../shared/Status";

const PAGES = {
  settings: async () => (await import("../settings/Settings")).Settings,
  recover: async () => (await import("../recovery/Recovery")).Recovery,
  // With the composer, which has loaded before the connection was lost.
  outbox: async () => (await import("../compose/Dock")).Outbox,
  calendar: async () => (await import("../calendar/Calendar")).Calendar,
  contacts: async () => (await import("../contacts/Contacts")).Contacts,
};

export function LazyPage({ name }: { name: keyof typeof PAGES }): JSX.Element {
  return <Await value={useLoad(PAGES[name], name)}>{(Page) => <Page />}</Await>;
}
