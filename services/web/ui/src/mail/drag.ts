import { countRows, type Target } from "./actions";
import { t } from "./messages";

/** The conversations that are being dragged. */
export let dragged: Target | undefined;

export function startDrag(event: DragEvent, target: Target): void {
  dragged = target;
  const label = document.body.appendChild(document.createElement("div"));
  label.className = "drag-label";
  label.textContent = Array.isArray(target.threads) ? countRows(target.threads.length) : t.selectAll;
  if (event.dataTransfer) event.dataTransfer.effectAllowed = "move";
  event.dataTransfer?.setData("application/x-postino-conversations", "");
  event.dataTransfer?.setDragImage(label, 0, 0);
  // The browser has taken its picture by then.
  setTimeout(() => label.remove());
}

export function endDrag(): void {
  dragged = undefined;
}
