import { signal } from "@preact/signals";
import { Search as SearchIcon } from "lucide-preact";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { Dialog } from "../shared/Dialog";
import { messages } from "../shared/i18n";
import { Await, Notice } from "../shared/Status";
import { agenda, type Occurrence } from "./api";
import { titleOf, when } from "./format";
import { useLive } from "./live";
import { t as events } from "./messages";
import { showDay } from "./route";
import { calendars, colorOf, isShown, opened } from "./state";
import { userZone } from "./time";

export const t = messages("eventSearch", {
  search: "Search events",
  results: "Search results",
  none: "No events match in the calendars that are shown.",
  more: "Some results are not shown. Add a word to your search.",
});

/** The text whose results are open. */
export const searched = signal("");

export function closeSearch(): void {
  searched.value = "";
}

function Result({ occurrence }: { occurrence: Occurrence }): JSX.Element {
  const { start, isAllDay, location, isCancelled, calendarId } = occurrence;
  function open(): void {
    closeSearch();
    showDay(start);
    opened.value = { occurrence };
  }
  return (
    <li>
      <button type="button" class="event-result" style={{ borderColor: colorOf(calendarId) }} onClick={open}>
        <bdi class="truncate">{titleOf(occurrence)}</bdi>
        <span class="muted">
          {[when(occurrence, isAllDay), location, isCancelled && events.cancelled].filter(Boolean).join(" · ")}
        </span>
      </button>
    </li>
  );
}

export function Results({ text }: { text: string }): JSX.Element {
  const given = { text, timeZone: userZone(), calendarIds: calendars.value.filter(isShown).map(({ id }) => id) };
  const found = useLive(() => agenda("AgendaEvent/search", given), JSON.stringify(given));
  return (
    <Dialog title={t.results} onClose={closeSearch}>
      <Await value={found}>
        {({ list, isTruncated }) => (
          <div class="stack">
            {isTruncated && <Notice tone="warning">{t.more}</Notice>}
            {list.length === 0 && <p class="muted">{t.none}</p>}
            <ul class="event-results">
              {list.map((occurrence) => (
                <Result key={occurrence.id} occurrence={occurrence} />
              ))}
            </ul>
          </div>
        )}
      </Await>
    </Dialog>
  );
}

/** The search box. Its results open in a dialog. */
export function Search(): JSX.Element {
  const [typed, setTyped] = useState("");
  function submit(event: Event): void {
    event.preventDefault();
    searched.value = typed.trim();
  }
  return (
    <form class="search row" onSubmit={submit}>
      <SearchIcon size={16} aria-hidden />
      <input
        type="search"
        aria-label={t.search}
        placeholder={t.search}
        maxLength={200}
        value={typed}
        onInput={({ currentTarget }) => setTyped(currentTarget.value)}
      />
    </form>
  );
}
