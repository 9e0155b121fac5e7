import { ArchiveRestore, SearchX } from "lucide-preact";
import type { JSX } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { t as mail } from "../mail/messages";
import { Button } from "../shared/Button";
import { Field } from "../shared/Field";
import { useLoad } from "../shared/hooks";
import { Await, Empty } from "../shared/Status";
import { DeletedList, ROWS } from "./DeletedList";
import { find, type Page, type Search } from "./deleted";
import { t } from "./messages";
import { periodText } from "./period";
import "./recovery.css";

const HOURS = [
  ["any", 0],
  ["hour", 1],
  ["day", 24],
  ["week", 168],
] as const;

function SearchForm({ onSearch }: { onSearch: (search: Search) => void }): JSX.Element {
  return (
    <form
      class="recovery-search"
      onSubmit={(event) => {
        event.preventDefault();
        const data = new FormData(event.currentTarget);
        const hours = Number(data.get("hours"));
        const deletedSince = hours ? new Date(Date.now() - hours * 3_600_000).toISOString() : null;
        onSearch({ text: String(data.get("text")), deletedSince });
      }}
    >
      <Field label={t.text}>{(field) => <input {...field} name="text" autocomplete="off" maxLength={200} />}</Field>
      <Field label={t.deleted}>
        {(field) => (
          <select {...field} name="hours" onChange={({ currentTarget }) => currentTarget.form?.requestSubmit()}>
            {HOURS.map(([name, hours]) => (
              <option key={name} value={hours}>
                {t.ages[name]}
              </option>
            ))}
          </select>
        )}
      </Field>
      <Button type="submit">{t.find}</Button>
    </form>
  );
}

/** The page at #/recover. */
export function Recovery(): JSX.Element {
  const [{ search, round }, setQuery] = useState<{ search: Search; round: number }>({
    search: { text: "", deletedSince: null },
    round: 0,
  });
  const load = (search: Search): void => setQuery((old) => ({ search, round: old.round + 1 }));
  const loaded = useLoad(() => find(search, ROWS), String(round));
  // The period stays on the page while a search loads.
  const period = useRef<number | undefined>(undefined);
  period.current = loaded.data?.recoveryPeriod ?? period.current;
  const heading = useRef<HTMLHeadingElement>(null);
  // Opening the page from Trash, or restoring, removes the control that had the focus.
  useEffect(() => {
    if (document.activeElement === document.body) heading.current?.focus();
  }, [loaded.data]);

  function results(page: Page): JSX.Element {
    if (page.list.length > 0)
      return <DeletedList key={round} search={search} first={page} onChange={() => load(search)} />;
    const isFiltered = Boolean(search.text || search.deletedSince);
    return (
      <Empty icon={isFiltered ? SearchX : ArchiveRestore}>
        <p role="status">{page.recoveryPeriod === 0 ? t.off : isFiltered ? mail.noResults : t.none}</p>
      </Empty>
    );
  }

  return (
    <div class="recovery stack">
      <h1 ref={heading} tabIndex={-1}>
        {mail.recover}
      </h1>
      {period.current ? (
        <>
          <p class="muted">{t.about(periodText(period.current))}</p>
          <SearchForm onSearch={load} />
        </>
      ) : null}
      <Await value={loaded}>{results}</Await>
    </div>
  );
}
