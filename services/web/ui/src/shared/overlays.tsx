import { signal } from "@preact/signals";
import { X } from "lucide-preact";
import { type ComponentChildren, Fragment, type JSX } from "preact";
import { Button, IconButton } from "./Button";
import { Dialog } from "./Dialog";
import { Form } from "./Form";
import { errorText } from "./http";
import { common } from "./messages";

interface Toast {
  text: string;
  action?: { label: string; run: () => unknown };
  /** The default is 6 s. */
  durationMs?: number;
}

const toasts = signal<{ toast: Toast; id: number; dismiss: () => void }[]>([]);
let lastId = 0;

/** Shows and announces a short message. Returns the function that removes it. */
export function toast(content: Toast): () => void {
  const id = ++lastId;
  const dismiss = (): void => {
    toasts.value = toasts.value.filter((shown) => shown.id !== id);
  };
  const others = toasts.value.filter(({ toast: old }) => old.text !== content.text || old.action || content.action);
  toasts.value = [...others.slice(-2), { toast: content, id, dismiss }];
  setTimeout(dismiss, content.durationMs ?? 6000);
  return dismiss;
}

export function toastError(error: unknown): void {
  // The work was cancelled, or another tab has finished it.
  if (error instanceof DOMException && error.name === "AbortError") return;
  toast({ text: errorText(error), durationMs: 10_000 });
}

const dialog = signal<JSX.Element | null>(null);

interface Question {
  title: string;
  submit: string;
  isDestructive?: boolean;
  /** Text, or fields with names. */
  body?: ComponentChildren;
  /** The dialog closes when this succeeds, and shows its error otherwise. */
  onSubmit: (value: (name: string) => string) => Promise<unknown>;
}

/** Opens a dialog with a form: a confirmation, or a few fields. */
export function ask({ body, onSubmit, title, ...form }: Question): void {
  present((close) => (
    <Dialog title={title} onClose={close}>
      <Form {...form} onCancel={close} onSubmit={(value) => onSubmit(value).then(close)}>
        {body}
      </Form>
    </Dialog>
  ));
}

/** Opens a component that renders its own `Dialog`, in place of the open one. */
export function present(render: (close: () => void) => JSX.Element): void {
  const close = (): void => {
    // The dialog may have opened the next one.
    if (dialog.value === own) dialog.value = null;
  };
  const own = <Fragment key={++lastId}>{render(close)}</Fragment>;
  dialog.value = own;
}

/** Opens a dialog whose content has its own buttons. */
export function show(title: string, content: ComponentChildren): void {
  present((close) => (
    <Dialog title={title} onClose={close}>
      {content}
    </Dialog>
  ));
}

/** Renders the toasts and the dialog of `ask`. */
export function Overlays(): JSX.Element {
  return (
    <>
      {dialog.value}
      <div class="toasts" role="status" aria-atomic="false">
        {toasts.value.map(({ toast: { text, action }, id, dismiss }) => (
          <div key={id} class="toast row">
            <span>{text}</span>
            {action && (
              <Button
                variant="quiet"
                onClick={() => {
                  dismiss();
                  Promise.resolve().then(action.run).catch(toastError);
                }}
              >
                {action.label}
              </Button>
            )}
            <IconButton icon={X} label={common.close} onClick={dismiss} />
          </div>
        ))}
      </div>
    </>
  );
}
