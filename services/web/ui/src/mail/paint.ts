// Work that would compete with the first paint of the list waits here.
import { signal } from "@preact/signals";

/** A timer, because a hidden tab gets no animation frames. */
const AFTER_RENDER_MS = 100;

export const isPainted = signal(false);
export const painted = new Promise<void>((resolve) => isPainted.subscribe((is) => is && resolve()));

/** Call it when the first list is about to render. */
export function expectPaint(): void {
  setTimeout(() => {
    isPainted.value = true;
  }, AFTER_RENDER_MS);
}
