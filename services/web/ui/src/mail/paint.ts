// Work that would compete with the first paint of the list waits here.
import { signal } from "@preact/signals";

/** A frame takes a moment to reach the screen. */
const AFTER_FRAME_MS = 50;
/** A hidden tab gets no frames. */
const AT_LATEST_MS = 1000;

export const isPainted = signal(false);
export const painted = new Promise<void>((resolve) => isPainted.subscribe((is) => is && resolve()));

/** Call it when the first list is about to render. */
export function expectPaint(): void {
  const finish = (): void => {
    isPainted.value = true;
  };
  requestAnimationFrame(() => setTimeout(finish, AFTER_FRAME_MS));
  setTimeout(finish, AT_LATEST_MS);
}
