import { Search } from "lucide-preact";
import type { ComponentChildren, JSX } from "preact";
import { Button } from "../shared/Button";
import { Field } from "../shared/Field";
import { href, navigate, route } from "../shared/router";
import { text } from "./messages";

/** The page's query, which the address keeps. */
export function filters(): Record<string, string> {
  return Object.fromEntries(route.value.query);
}

function change(values: Record<string, string>): void {
  navigate(href(route.value.path, { ...filters(), ...values }), { replace: true });
}

/** A search form. `fields` maps query parameters to labels. `children` are more controls, named after theirs. */
export function Filters({
  fields,
  children,
}: {
  fields: Record<string, string>;
  children?: ComponentChildren;
}): JSX.Element {
  return (
    <search>
      <form
        class="filters"
        onSubmit={(event) => {
          event.preventDefault();
          const entries = [...new FormData(event.currentTarget)];
          change(Object.fromEntries(entries.map(([name, value]) => [name, String(value).trim()])));
        }}
      >
        {Object.entries(fields).map(([name, label]) => (
          <Field key={name} label={label}>
            {(field) => <input {...field} name={name} type="search" defaultValue={filters()[name] ?? ""} />}
          </Field>
        ))}
        {children}
        <Button type="submit" icon={Search}>
          {text.search}
        </Button>
      </form>
    </search>
  );
}

/** The chosen number of days; the first choice is the default. */
export function period(choices: readonly [number, ...number[]]): number {
  return choices.find((days) => String(days) === filters().days) ?? choices[0];
}

/** The start of the period. It stays the same for an hour, so that it can be the key of a load. */
export function since(days: number): number {
  const hour = 3_600_000;
  return Math.ceil(Date.now() / hour) * hour - days * 24 * hour;
}

/** The first and the last millisecond of these local days, which are written as 2026-01-31. Each may be missing. */
export function between(first?: string, last?: string): { since?: number; until?: number } {
  const start = (day: string, later: number): number => {
    const date = new Date(`${day}T00:00`);
    date.setDate(date.getDate() + later);
    // The API takes no time before 1970, and 0 as no bound.
    return Math.max(date.setHours(0), 2);
  };
  return { since: first ? start(first, 0) : undefined, until: last ? start(last, 1) - 1 : undefined };
}

export function Period({ choices }: { choices: readonly [number, ...number[]] }): JSX.Element {
  return (
    <select
      aria-label={text.period}
      value={period(choices)}
      onChange={(event) => change({ days: event.currentTarget.value })}
    >
      {choices
        .toSorted((a, b) => a - b)
        .map((days) => (
          <option key={days} value={days}>
            {text.days(days)}
          </option>
        ))}
    </select>
  );
}
