import type { JSX } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import Squire from "squire-rte";
import { formatted } from "../formatted";
import { t } from "../messages";

/** Edits an HTML description. It reports nothing until the user changes it, so the stored text stays as it is. */
export function RichText({ html, onInput }: { html: string; onInput: (html: string) => void }): JSX.Element {
  const root = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => {
    if (!root.current) return;
    const editor = new Squire(root.current, { sanitizeToDOMFragment: formatted });
    const initial = editor.setHTML(html).getHTML();
    editor.addEventListener("input", () => {
      const edited = editor.getHTML();
      onInput(edited === initial ? html : root.current?.textContent?.trim() ? edited : "");
    });
    return () => editor.destroy();
  }, []);
  return (
    <div class="event-group event-rich">
      <span aria-hidden>{t.description}</span>
      {/* biome-ignore lint/a11y/useSemanticElements: no element edits rich text */}
      <div ref={root} class="event-description" role="textbox" aria-multiline aria-label={t.description} tabIndex={0} />
    </div>
  );
}
