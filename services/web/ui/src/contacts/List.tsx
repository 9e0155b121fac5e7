import { BookUser } from "lucide-preact";
import type { JSX } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { Await, Empty, Notice } from "../shared/Status";
import { useLive } from "./api";
import { type Card, emailOf, entriesOf, nameOf } from "./card";
import { t } from "./messages";
import { Photo } from "./Photo";
import { openCard, place } from "./place";

/** In pixels, as in the style sheet. */
const ROW = 56;
/** The list holds three blocks of rows around the visible ones. */
const BLOCK = 40;

export type Source = (position: number, limit: number) => Promise<{ total: number; list: Card[] }>;

export const focusList = (): void => document.querySelector<HTMLElement>(".contact-rows")?.focus();

/** Cards by name. The arrow keys move the cursor, and Enter opens. */
export function List({ source, accountId, empty }: { source: Source; accountId: string; empty: string }): JSX.Element {
  const box = useRef<HTMLDivElement>(null);
  const [start, setStart] = useState(0);
  const [wanted, setCursor] = useState(0);
  const page = useLive(async () => ({ first: start, ...(await source(start, 3 * BLOCK)) }), "", start);
  const { first = 0, total = 0, list = [] } = page.data ?? {};
  const cursor = Math.max(0, Math.min(wanted, total - 1));
  const active = list[cursor - first];
  useLayoutEffect(() => {
    const own = box.current;
    own?.scrollTo({ top: Math.min(cursor * ROW, Math.max(own.scrollTop, (cursor + 1) * ROW - own.clientHeight)) });
  }, [cursor]);

  function onKeyDown(event: KeyboardEvent): void {
    const step = { ArrowDown: 1, ArrowUp: -1, PageDown: 10, PageUp: -10, Home: -total, End: total }[event.key];
    if (step !== undefined) setCursor(cursor + step);
    else if (event.key === "Enter" && active) openCard(active.id);
    else return;
    event.preventDefault();
  }

  const row = (card: Card, index: number): JSX.Element => (
    // biome-ignore lint/a11y: the list has the focus and handles the keys
    <div
      key={card.id}
      id={`contact-${index}`}
      class={index === cursor ? "contact-row row is-active" : "contact-row row"}
      role="option"
      aria-selected={card.id === place().card}
      aria-posinset={index + 1}
      aria-setsize={total}
      onClick={() => {
        setCursor(index);
        openCard(card.id);
      }}
    >
      <Photo card={card} accountId={accountId} />
      <div class="truncate">
        <bdi class="truncate">{nameOf(card) || t.noName}</bdi>
        <bdi class="truncate muted">
          {[emailOf(card), entriesOf(card, "phones")[0]?.number].find((text) => text && text !== nameOf(card))}
        </bdi>
      </div>
    </div>
  );

  if (!total) return <Await value={page}>{() => <Empty icon={BookUser}>{empty}</Empty>}</Await>;
  return (
    <>
      <div
        ref={box}
        class="contact-rows"
        role="listbox"
        tabIndex={0}
        aria-label={t.contacts}
        aria-activedescendant={active && `contact-${cursor}`}
        onKeyDown={onKeyDown}
        onScroll={({ currentTarget }) =>
          setStart(Math.max(0, Math.floor(currentTarget.scrollTop / ROW / BLOCK) - 1) * BLOCK)
        }
      >
        <div style={{ height: `${total * ROW}px`, paddingTop: `${Math.min(first, total) * ROW}px` }}>
          {list.map((card, index) => row(card, first + index))}
        </div>
      </div>
      {page.error && <Notice tone="danger">{page.error}</Notice>}
      <p class="contact-total muted" role="status">
        {t.total(total)}
      </p>
    </>
  );
}
