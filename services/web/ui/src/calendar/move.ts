import { JmapError } from "../jmap/client";
import { common } from "../shared/messages";
import { toast } from "../shared/overlays";
import type { Period, Target, Undo, Zone } from "./api";
import { change } from "./live";
import { t } from "./messages";

const UNDO_MS = 10_000;
let dismissLast: (() => void) | undefined;

async function undoMove(undo: Undo): Promise<void> {
  try {
    await change("AgendaEvent/undo", undo);
  } catch (error) {
    throw error instanceof JmapError && error.failure.type === "stateMismatch" ? new Error(t.changedSince) : error;
  }
  toast({ text: t.moveUndone, durationMs: 3000 });
}

/** Moves or resizes an event, and offers to undo that. */
export async function moveEvent(given: Target & Period & { isAllDay: boolean; timeZone: Zone }): Promise<void> {
  const { undo } = await change("AgendaEvent/move", given);
  dismissLast?.();
  const action = undo && { label: common.undo, run: () => undoMove(undo) };
  dismissLast = toast({ text: t.moved, action, durationMs: UNDO_MS });
}
