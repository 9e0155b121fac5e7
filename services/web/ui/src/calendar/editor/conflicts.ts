// The dates of a series on which attendees and rooms are busy.
import { useEffect, useState } from "preact/hooks";
import { isValid, keyOf } from "../../compose/addresses";
import { chunks } from "../../mail/emails";
import { type Loaded, useLoad } from "../../shared/hooks";
import { agenda, type Conflicts, type EventFields, type Person, type Target, type Zone } from "../api";

export const MAX_PER_CALL = 50;
/** Typing a date passes through other days, and each check reads a year of every calendar. */
const TYPING_MS = 300;

/** The unsaved times and rule. Without `id`, the series is new. */
export type Draft = Partial<Omit<Target, "version">> & { changes: Partial<EventFields>; timeZone: Zone };
/** By address. `checked` is the number of dates. */
type Found = Map<string, Conflicts & { checked: number }>;

async function load(draft: Draft | undefined, all: string[]): Promise<Found> {
  const found: Found = new Map();
  if (!draft) return found;
  for (const emails of chunks(all, MAX_PER_CALL)) {
    const { checked, list } = await agenda("AgendaEvent/conflicts", { ...draft, emails });
    for (const [at, own] of list.entries()) if (own) found.set(emails[at] ?? "", { ...own, checked });
  }
  return found;
}

/** Empty if the event does not repeat. */
export function useConflicts(draft: Draft | undefined, people: Person[]): Pick<Loaded<Found>, "data" | "error"> {
  const [key, emails] = [JSON.stringify(draft), people.filter(isValid).map(keyOf)];
  const [settled, setSettled] = useState(draft);
  useEffect(() => {
    const timer = setTimeout(() => setSettled(draft), TYPING_MS);
    return () => clearTimeout(timer);
  }, [key]);
  const loaded = useLoad(() => load(settled, emails), JSON.stringify([settled, emails]));
  return key === JSON.stringify(settled) ? loaded : { data: undefined, error: undefined };
}
