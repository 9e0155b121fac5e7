import type { ComponentChildren, JSX } from "preact";
import { Button } from "../shared/Button";
import { Await } from "../shared/Status";
import { may, type Paged, type Role } from "./api";
import { text } from "./messages";

export interface Column<T> {
  title: string;
  cell: (row: T) => ComponentChildren;
  /** "actions" hides the title; "short" never wraps. */
  kind?: "number" | "actions" | "short";
  /** The least role that sees a column of actions; by default, "full". */
  least?: Role;
}

interface Props<T> {
  label: string;
  columns: Column<T>[];
  /** Identifies a row across reloads, so that an open menu stays with it. */
  id?: (row: T) => string;
  empty?: string;
}

/** On a phone, each row is a list of labelled values. */
export function Table<T>({ label, columns: all, rows, id, empty }: Props<T> & { rows: T[] }): JSX.Element {
  const columns = all.filter(({ kind, least }) => kind !== "actions" || may(least));
  if (rows.length === 0) return <p class="card muted no-rows">{empty ?? text.nothing}</p>;
  return (
    <table class="table" aria-label={label}>
      <thead>
        <tr>
          {columns.map(({ title, kind }) => (
            <th key={title} scope="col" class={kind && `cell-${kind}`}>
              <span class={kind === "actions" ? "visually-hidden" : undefined}>{title}</span>
            </th>
          ))}
        </tr>
      </thead>
      <tbody>
        {rows.map((row, index) => (
          <tr key={id?.(row) ?? index}>
            {columns.map(({ title, kind, cell }) => (
              <td key={title} class={kind && `cell-${kind}`} data-title={title}>
                <div>{cell(row)}</div>
              </td>
            ))}
          </tr>
        ))}
      </tbody>
    </table>
  );
}

export function PagedTable<T>({ list, ...rest }: Props<T> & { list: Paged<T> }): JSX.Element {
  return (
    <Await value={list}>
      {(page) => (
        <>
          <Table {...rest} rows={page.items} />
          {page.next && (
            <Button class="more" onClick={list.more}>
              {text.more}
            </Button>
          )}
        </>
      )}
    </Await>
  );
}
