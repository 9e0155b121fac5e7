import type { JSX } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import Squire from "squire-rte";
import { errorText } from "../shared/http";
import { Notice } from "../shared/Status";
import { hasCopiedImages, withCopiedImages } from "./copiedImages";
import { FormatBar } from "./FormatBar";
import { sanitise } from "./html";
import { logoOf } from "./logo";
import { t } from "./messages";
import { dataFile, hasOnlyFiles, isEmbeddable, withTableStyles } from "./paste";
import { keepIndent } from "./text";
import "./editor.css";

interface Props {
  label: string;
  /** From any source: it is sanitised. */
  html: string;
  /** The address of the image with this Content-ID. */
  imageUrl?: (cid: string) => string | undefined;
  /** Takes pasted and dropped images, and returns the Content-ID of each that it accepts. Without it, they are
   * scaled down and become data URLs. */
  embed?: (files: File[]) => (string | undefined)[];
  onInput: (html: string) => void;
}

/** A rich text editor with its toolbar. */
export function RichEditor(props: Props): JSX.Element {
  const root = useRef<HTMLDivElement>(null);
  const latest = useRef(props);
  latest.current = props;
  /** The HTML that the editor last got, and what it made of it. */
  const shown = useRef({ given: "", own: "" });
  const squire = useRef<Squire>(null);
  const [editor, setEditor] = useState<Squire>();
  const [problem, setProblem] = useState<string>();

  useLayoutEffect(() => {
    if (!root.current) return;
    let hasLostImage = false;
    const created = new Squire(root.current, {
      blockAttributes: { dir: "auto" },
      undo: { documentSizeThreshold: 100_000, undoLimit: 50 },
      sanitizeToDOMFragment: (html) => {
        hasLostImage = false;
        const fragment = sanitise(
          html,
          (cid) => latest.current.imageUrl?.(cid),
          () => {
            hasLostImage = true;
          },
        );
        // The editor finds the colour or size that it replaces by these classes.
        for (const span of fragment.querySelectorAll("span")) {
          if (span.style.length === 1 && span.style.color) span.className = "color";
          if (span.style.length === 1 && span.style.fontSize) span.className = "size";
        }
        return document.importNode(fragment, true);
      },
    });
    created.addEventListener("input", () => {
      const html = created.getHTML();
      if (html === shown.current.own) return;
      shown.current = { given: html, own: html };
      latest.current.onInput(html);
    });
    created.addEventListener("willPaste", (event: Event) => {
      setProblem(hasLostImage ? t.imageNotPasted : undefined);
      hasLostImage = false;
      const { embed, imageUrl } = latest.current;
      const { fragment } = (event as CustomEvent<{ fragment: DocumentFragment }>).detail;
      for (const image of embed ? fragment.querySelectorAll("img") : []) {
        const file = dataFile(image.src);
        const [cid] = file ? (embed?.([file]) ?? []) : [];
        if (cid) [image.dataset.cid, image.src] = [cid, imageUrl?.(cid) ?? ""];
        else if (file) image.remove();
      }
    });
    squire.current = created;
    setEditor(created);
    return () => created.destroy();
  }, []);

  useLayoutEffect(() => {
    if (!squire.current || (props.html === shown.current.given && shown.current.own)) return;
    shown.current = { given: props.html, own: squire.current.setHTML(props.html).getHTML() };
  }, [props.html]);

  async function insertLogos(files: File[]): Promise<void> {
    for (const file of files) {
      const { url, width } = await logoOf(file);
      editor?.saveUndoState().insertImage(url, { alt: "", width: String(width) });
    }
  }

  function insertImages(files: File[]): void {
    const other = files.find((file) => !isEmbeddable(file));
    setProblem(other && t.notImage(other.name));
    if (other) return;
    if (!props.embed) insertLogos(files).catch((error) => setProblem(errorText(error)));
    for (const [at, cid] of (props.embed?.(files) ?? []).entries()) {
      const attributes = { "data-cid": cid ?? "", alt: files[at]?.name ?? "", style: "max-width: 100%" };
      if (cid) editor?.saveUndoState().insertImage(props.imageUrl?.(cid) ?? "", attributes);
    }
  }

  function insertCopied(html: string): void {
    withCopiedImages(html)
      .then((html) => editor?.insertHTML(html, true))
      .catch((error) => setProblem(errorText(error)));
  }

  function onPaste(event: ClipboardEvent): void {
    const data = event.clipboardData;
    if (!data || !root.current?.contains(event.target as Node)) return;
    const [text, html] = [data.getData("text/plain"), data.getData("text/html")];
    if (hasOnlyFiles(data)) insertImages([...data.files]);
    else if (hasCopiedImages(html)) insertCopied(html);
    else if (/<table\b/i.test(html)) editor?.insertHTML(withTableStyles(html), true);
    else if (!html && keepIndent(text) !== text)
      editor?.insertPlainText(keepIndent(text).replace(/\r\n?/g, "\n"), true);
    else return;
    event.preventDefault();
    event.stopPropagation();
  }

  function onDrop(event: DragEvent): void {
    const files = [...(event.dataTransfer?.files ?? [])];
    const html = event.dataTransfer?.getData("text/html") ?? "";
    // The editor moves its own images, which have a Content-ID.
    if (!files.length && (!hasCopiedImages(html) || html.includes("data-cid"))) return;
    event.preventDefault();
    event.stopPropagation();
    const caret = document.caretPositionFromPoint?.(event.clientX, event.clientY);
    if (caret && root.current?.contains(caret.offsetNode)) {
      const range = new Range();
      range.setStart(caret.offsetNode, caret.offset);
      editor?.setSelection(range);
    }
    if (files.length) insertImages(files);
    else insertCopied(html);
  }

  return (
    <div class="rich-editor" onPasteCapture={onPaste} onDropCapture={onDrop}>
      {/* biome-ignore lint/a11y/useSemanticElements: no element edits rich text */}
      <div ref={root} class="compose-body" role="textbox" aria-multiline aria-label={props.label} tabIndex={0} />
      {problem && <Notice tone="warning">{problem}</Notice>}
      {editor && <FormatBar editor={editor} onImages={insertImages} />}
    </div>
  );
}
