import {
  Bold,
  ImagePlus,
  Italic,
  Link,
  List,
  ListOrdered,
  RemoveFormatting,
  TextQuote,
  Underline,
} from "lucide-preact";
import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import type Squire from "squire-rte";
import { IconButton } from "../shared/Button";
import { Dialog } from "../shared/Dialog";
import { Field } from "../shared/Field";
import { Form } from "../shared/Form";
import { shortcutKey } from "../shared/keys";
import { isValid } from "./addresses";
import { t } from "./messages";
import { TextMenus } from "./TextMenus";

const FORMATS = [
  { name: "bold", icon: Bold, tag: "B", on: "bold", off: "removeBold" },
  { name: "italic", icon: Italic, tag: "I", on: "italic", off: "removeItalic" },
  { name: "underline", icon: Underline, tag: "U", on: "underline", off: "removeUnderline" },
  { name: "bullets", icon: List, tag: "UL", on: "makeUnorderedList", off: "removeList" },
  { name: "numbers", icon: ListOrdered, tag: "OL", on: "makeOrderedList", off: "removeList" },
  { name: "quote", icon: TextQuote, tag: "BLOCKQUOTE", on: "increaseQuoteLevel", off: "decreaseQuoteLevel" },
] as const;

function linkTarget(text: string): string {
  if (/^(?:https?:\/\/|mailto:|tel:)\S+$/i.test(text)) return text;
  if (isValid({ name: null, email: text })) return `mailto:${text}`;
  if (/^[^\s:/]+\.[^\s:/]+(?::\d+)?(?:\/\S*)?$/.test(text)) return `https://${text}`;
  throw new Error(t.linkWrong);
}

/** The buttons of a rich text editor. The arrow keys move between them. */
export function FormatBar({ editor, onImages }: { editor: Squire; onImages: (files: File[]) => void }): JSX.Element {
  const [, setRound] = useState(0);
  const [isLinking, setLinking] = useState(false);
  const [link, setLink] = useState<{ url: string; range: Range }>();
  useEffect(() => {
    for (const event of ["pathChange", "input"]) editor.addEventListener(event, () => setRound((old) => old + 1));
    // On a Mac, Ctrl+K deletes the rest of the line.
    const modifier = /Mac|iP/.test(navigator.platform) ? "metaKey" : "ctrlKey";
    // Squire's key handlers know only Latin layouts.
    editor.getRoot().addEventListener("keydown", (event) => {
      if (!event[modifier] || event.altKey || shortcutKey(event) !== "k") return;
      event.preventDefault();
      setLinking(true);
    });
  }, [editor]);
  // The editor can take the focus only after the dialog has closed.
  useEffect(() => {
    if (!link) return;
    const range = editor.focus().setSelection(link.range).makeLink(link.url).getSelection();
    range.collapse(false);
    editor.setSelection(range);
  }, [link]);

  function onKeyDown(event: KeyboardEvent): void {
    const all = [...(event.currentTarget as Element).querySelectorAll("button")];
    const step = { ArrowRight: 1, ArrowLeft: -1 }[event.key];
    if (step) all.at((all.indexOf(event.target as HTMLButtonElement) + step) % all.length)?.focus();
  }

  function pickImages(): void {
    const picker = Object.assign(document.createElement("input"), { type: "file", multiple: true });
    picker.accept = "image/png,image/jpeg,image/gif,image/webp";
    picker.onchange = () => {
      editor.focus();
      onImages([...(picker.files ?? [])]);
    };
    picker.click();
  }

  const isLink = editor.hasFormat("A");
  return (
    <>
      <div
        class="format-bar"
        role="toolbar"
        aria-label={t.formatting}
        onKeyDown={onKeyDown}
        onMouseDown={(event) => event.preventDefault()}
      >
        {FORMATS.map(({ name, icon, tag, on, off }, index) => (
          <IconButton
            key={name}
            icon={icon}
            label={t.formats[name]}
            tabIndex={index ? -1 : 0}
            aria-pressed={editor.hasFormat(tag)}
            onClick={() => editor[editor.hasFormat(tag) ? off : on]().focus()}
          />
        ))}
        <TextMenus editor={editor} />
        <IconButton icon={ImagePlus} label={t.insertImage} tabIndex={-1} onClick={pickImages} />
        <IconButton
          icon={Link}
          label={t.link}
          tabIndex={-1}
          aria-pressed={isLink}
          onClick={() => (isLink ? editor.removeLink().focus() : setLinking(true))}
        />
        <IconButton
          icon={RemoveFormatting}
          label={t.removeFormatting}
          tabIndex={-1}
          onClick={() => editor.removeAllFormatting().focus()}
        />
      </div>
      {isLinking && (
        <Dialog title={t.link} onClose={() => setLinking(false)}>
          <Form
            submit={t.insert}
            onCancel={() => setLinking(false)}
            onSubmit={async (value) => {
              setLink({ url: linkTarget(value("url").trim()), range: editor.getSelection().cloneRange() });
              setLinking(false);
            }}
          >
            <Field label={t.linkAddress}>{(field) => <input {...field} name="url" inputMode="url" required />}</Field>
          </Form>
        </Dialog>
      )}
    </>
  );
}
