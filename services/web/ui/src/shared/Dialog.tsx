import { X } from "lucide-preact";
import type { ComponentChildren, JSX } from "preact";
import { useId, useLayoutEffect, useRef } from "preact/hooks";
import { IconButton } from "./Button";
import { common } from "./messages";

interface Props {
  title: string;
  /** Without it, the user cannot dismiss the dialog. */
  onClose?: () => void;
  isWide?: boolean;
  children: ComponentChildren;
}

/** A modal dialog, open while it is rendered. It focuses its first control, and returns the focus. */
export function Dialog({ title, onClose, isWide, children }: Props): JSX.Element {
  const ref = useRef<HTMLDialogElement>(null);
  const id = useId();
  useLayoutEffect(() => {
    const dialog = ref.current;
    dialog?.showModal();
    dialog?.querySelector<HTMLElement>("form :is(input:not([readonly]), select, textarea, button)")?.focus();
    return () => dialog?.close();
  }, []);
  return (
    <dialog
      ref={ref}
      class={isWide ? "dialog wide" : "dialog"}
      aria-labelledby={id}
      onCancel={(event) => {
        event.preventDefault();
        onClose?.();
      }}
      // Chromium closes the dialog on a second Escape, whatever onCancel does.
      onClose={({ currentTarget }) => currentTarget.isConnected && currentTarget.showModal()}
    >
      <div class="row dialog-head">
        <h2 id={id}>{title}</h2>
        {onClose && <IconButton icon={X} label={common.close} onClick={onClose} />}
      </div>
      {children}
    </dialog>
  );
}
