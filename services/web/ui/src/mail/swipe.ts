import { useRef, useState } from "preact/hooks";
import type { Action } from "./triage";

/** In pixels: a finger has chosen its direction after SLOP, and the action after REACH. */
const SLOP = 12;
const REACH = 96;

interface Swipe {
  /** Pixels to the right. */
  by: number;
  action: Action;
  /** Whether lifting the finger runs the action. */
  isArmed: boolean;
}

type Handlers = Record<
  "onPointerDown" | "onPointerMove" | "onPointerUp" | "onPointerCancel",
  (event: PointerEvent) => void
>;

/** Follows a horizontal touch. The row does not move to a side that has no action. */
export function useSwipe(actionFor: (side: "left" | "right") => Action | false): [Swipe | undefined, Handlers] {
  const [swipe, setSwipe] = useState<Swipe>();
  const start = useRef<{ id: number; x: number; y: number; isHorizontal?: true } | undefined>(undefined);

  function follow({ pointerId, clientX, clientY }: PointerEvent): Swipe | undefined {
    const from = start.current;
    if (from?.id !== pointerId) return undefined;
    const by = clientX - from.x;
    if (Math.abs(by) > Math.max(SLOP, 2 * Math.abs(clientY - from.y))) from.isHorizontal = true;
    const action = from.isHorizontal && actionFor(by > 0 ? "right" : "left");
    return action ? { by, action, isArmed: Math.abs(by) >= REACH } : undefined;
  }

  function end(): void {
    start.current = undefined;
    setSwipe(undefined);
  }

  const handlers: Handlers = {
    onPointerDown: ({ pointerType, isPrimary, pointerId, clientX, clientY }) => {
      start.current = pointerType === "touch" && isPrimary ? { id: pointerId, x: clientX, y: clientY } : undefined;
    },
    onPointerMove: (event) => setSwipe(follow(event)),
    onPointerUp: (event) => {
      const last = follow(event);
      end();
      if (last?.isArmed) last.action.run();
    },
    // The browser scrolls instead.
    onPointerCancel: end,
  };
  return [swipe, handlers];
}
