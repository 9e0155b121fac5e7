import { ChevronUp, CircleAlert, Maximize2, Minimize2, Minus, SquareArrowOutUpRight, X } from "lucide-preact";
import type { JSX } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { IconButton } from "../shared/Button";
import { isPhone } from "../shared/theme";
import { ComposerForm } from "./ComposerForm";
import { hasCaret, noteCaret, restoreCaret } from "./caret";
import type { Draft } from "./Draft";
import { close, expanded, focusRequests, popOut } from "./drafts";
import { t } from "./messages";
import { hasOnlyFiles, isEmbeddable } from "./paste";
import { typeHeldKeys } from "./typeAhead";

const hasFiles = (event: DragEvent): boolean => event.dataTransfer?.types.includes("Files") ?? false;

/** A draft's window, in the dock or below the message that it answers. */
export function Composer({ draft, isInline }: { draft: Draft; isInline?: boolean }): JSX.Element {
  const root = useRef<HTMLElement>(null);
  const [isLarge, setLarge] = useState(false);
  const [dropping, setDropping] = useState<"attach" | "embed" | false>(false);
  const isExpanded = expanded.value === draft;
  const title = draft.content.value.subject.trim() || t.newMessage;
  const needsAttention = draft.problem.value || draft.conflict.value || draft.saving.value === "failed";

  useLayoutEffect(() => {
    if (!isExpanded) return;
    const isInBody = draft.content.value.to.length > 0 || hasCaret(draft);
    const target = root.current?.querySelector<HTMLElement>(isInBody ? ".compose-body" : ".recipient-field input");
    target?.focus({ preventScroll: isInline });
    if (target && isInBody) restoreCaret(draft, target);
    if (isInline) root.current?.scrollIntoView({ block: "nearest" });
    // The editor ignores changes until it has observed its first content.
    queueMicrotask(typeHeldKeys);
  }, [isExpanded, focusRequests.value]);

  useLayoutEffect(() => {
    const note = (): void => {
      const body = root.current?.querySelector<HTMLElement>(".compose-body");
      if (body) noteCaret(draft, body);
    };
    // `selectionchange` may come after the next render.
    const events = ["selectionchange", "input"];
    for (const name of events) document.addEventListener(name, note);
    return () => {
      for (const name of events) document.removeEventListener(name, note);
    };
  }, [draft]);

  function onKeyDown(event: KeyboardEvent): void {
    // The mailbox's shortcuts do not apply here.
    event.stopPropagation();
    const isInDialog = (event.target as Element).closest("dialog");
    if (event.key !== "Escape" || event.defaultPrevented || event.isComposing || isInDialog) return;
    // An address that is being typed becomes a recipient when its field loses the focus.
    root.current?.querySelector<HTMLElement>(".composer-toggle")?.focus();
    void close(draft);
  }

  function takeFiles(event: Event, files: FileList | undefined): void {
    if (!files?.length) return;
    // The editor puts images into the text.
    if ((event.target as Element).closest(".rich-editor .compose-body") && [...files].every(isEmbeddable)) return;
    event.preventDefault();
    event.stopPropagation();
    draft.attach([...files]);
  }

  const shape = isInline ? "expanded inline" : isExpanded ? (isLarge ? "expanded large" : "expanded") : "minimised";
  return (
    <section
      ref={root}
      class={`composer ${shape} ${dropping ? "dropping" : ""}`}
      role={isInline ? "region" : "dialog"}
      aria-label={title}
      data-drop-hint={dropping === "embed" ? t.dropInText : t.dropHere}
      onKeyDown={onKeyDown}
      onDragOver={(event) => {
        if (hasFiles(event)) event.preventDefault();
        const isInText = (event.target as Element).closest(".rich-editor .compose-body");
        const areImages = [...(event.dataTransfer?.items ?? [])].every(isEmbeddable);
        setDropping(hasFiles(event) && (isInText && areImages ? "embed" : "attach"));
      }}
      onDragLeave={(event) => event.currentTarget.contains(event.relatedTarget as Node | null) || setDropping(false)}
      onDropCapture={(event) => {
        setDropping(false);
        takeFiles(event, event.dataTransfer?.files);
      }}
      onPasteCapture={(event) => {
        if (event.clipboardData && hasOnlyFiles(event.clipboardData)) takeFiles(event, event.clipboardData.files);
      }}
    >
      <div class="composer-head row">
        {!isExpanded && needsAttention && (
          <CircleAlert class="attention" size={16} role="img" aria-label={t.attention} />
        )}
        <h2 class="truncate" dir="auto">
          {title}
        </h2>
        <IconButton
          class="composer-toggle"
          icon={isExpanded ? Minus : ChevronUp}
          label={isExpanded ? t.minimise : t.restore}
          onClick={() => {
            expanded.value = isExpanded ? null : draft;
          }}
        />
        {isInline && <IconButton icon={SquareArrowOutUpRight} label={t.popOut} onClick={() => popOut(draft)} />}
        {isExpanded && !isInline && !isPhone.value && (
          <IconButton
            icon={isLarge ? Minimize2 : Maximize2}
            label={isLarge ? t.smaller : t.larger}
            onClick={() => setLarge(!isLarge)}
          />
        )}
        <IconButton icon={X} label={t.saveAndClose} onClick={() => close(draft)} />
      </div>
      <ComposerForm draft={draft} />
    </section>
  );
}
