import { Search, X } from "lucide-preact";
import type { JSX } from "preact";
import { useId, useLayoutEffect, useRef, useState } from "preact/hooks";
import { IconButton } from "../shared/Button";
import { navigate } from "../shared/router";
import { listing } from "./listing";
import { t } from "./messages";
import { searchHref, searchText } from "./view";

const OPERATORS = [
  "from:",
  "to:",
  "cc:",
  "subject:",
  "has:attachment",
  "is:unread",
  "is:starred",
  "in:",
  "label:",
  "before:",
  "after:",
  "larger:",
];

export function SearchBox(): JSX.Element {
  const current = searchText.value;
  const [text, setText] = useState(current ?? "");
  const input = useRef<HTMLInputElement>(null);
  const hints = useId();
  useLayoutEffect(() => setText(current ?? ""), [current]);
  // Completes the operator that is being typed.
  const [, before = "", word = ""] = /^(.*[\s-]|)(\S*)$/.exec(text) ?? [];
  const completions = word.length > 1 ? OPERATORS.filter((own) => own.startsWith(word) && own !== word) : [];

  function submit(event: Event): void {
    event.preventDefault();
    const wanted = input.current?.value.trim();
    if (wanted === current) void listing.value?.refresh();
    navigate(wanted ? searchHref(wanted) : "#/");
    document.querySelector("main")?.focus();
  }

  function clear(): void {
    setText("");
    if (current !== undefined) navigate("#/");
    input.current?.focus();
  }

  return (
    // biome-ignore lint/a11y/useSemanticElements: Safari 16 has no <search>.
    <form class="search row" role="search" onSubmit={submit}>
      <Search size={16} aria-hidden />
      <input
        ref={input}
        type="search"
        value={text}
        list={hints}
        placeholder={t.search}
        aria-label={t.search}
        autocapitalize="none"
        autocomplete="off"
        onInput={(event) => setText(event.currentTarget.value)}
        onKeyDown={(event) => event.key === "Escape" && document.querySelector("main")?.focus()}
      />
      <datalist id={hints}>
        {completions.map((operator) => (
          <option key={operator} value={before + operator} />
        ))}
      </datalist>
      {text && <IconButton icon={X} label={t.clearSearch} onClick={clear} />}
    </form>
  );
}
