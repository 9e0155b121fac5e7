import { JmapError } from "../jmap/client";
import { common } from "../shared/messages";
import { toast } from "../shared/overlays";
import type { Occurrence, Period, Target, Undo, Zone } from "./api";
import { change } from "./live";
import { t } from "./messages";
import { present } from "./time";

const UNDO_MS = 10_000;
let dismissLast: (() => void) | undefined;

async function undoMove(undo: Undo, asksAgain: boolean): Promise<void> {
  try {
    await change("AgendaEvent/undo", undo);
  } catch (error) {
    throw error instanceof JmapError && error.failure.type === "stateMismatch" ? new Error(t.changedSince) : error;
  }
  toast({ text: asksAgain ? `${t.moveUndone} ${t.askedAgain}` : t.moveUndone, durationMs: 6000 });
}

/** Moves or resizes an event, and offers to undo that. */
export async function moveEvent(
  from: Occurrence,
  given: Target & Period & { isAllDay: boolean; timeZone: Zone },
): Promise<void> {
  const { undo } = await change("AgendaEvent/move", given);
  dismissLast?.();
  // Nothing is sent for a meeting that is over.
  const asksAgain = from.hasAttendees && from.end > present();
  const action = undo && { label: common.undo, run: () => undoMove(undo, asksAgain) };
  dismissLast = toast({ text: t.moved, action, durationMs: UNDO_MS });
}
