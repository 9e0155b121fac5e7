// What an edit changes, and whether it collides with someone else's.
import type { EventFields } from "./api";

/** The fields of a group are sent together. */
const GROUPS: (keyof EventFields)[][] = [
  ["start", "end", "isAllDay", "timeZone"],
  ["calendarId"],
  ["title"],
  ["location"],
  ["description"],
  ["rule"],
  ["isPrivate"],
  ["isFree"],
  ["reminders"],
  ["attendees"],
];

/** Answers and delivery states are not part of an edit. */
function editable(event: EventFields, name: keyof EventFields): unknown {
  if (name !== "attendees") return event[name];
  return event.attendees.map(({ email, name, isOptional, isRoom }) => ({ email, name, isOptional, isRoom }));
}

export function changesOf(old: EventFields, edited: EventFields): Partial<EventFields> {
  const differs = (name: keyof EventFields): boolean =>
    JSON.stringify(editable(old, name)) !== JSON.stringify(editable(edited, name));
  const names = GROUPS.filter((group) => group.some(differs)).flat();
  return Object.fromEntries(names.map((name) => [name, editable(edited, name)]));
}

/** Whether `changes` would overwrite something that has changed between `old` and `current`. */
export const collides = (changes: Partial<EventFields>, old: EventFields, current: EventFields): boolean =>
  Object.keys(changesOf(old, current)).some((name) => name in changes);
