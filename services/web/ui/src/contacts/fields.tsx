// The controls of the editor.
import { Plus, X } from "lucide-preact";
import type { JSX } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { Button, IconButton } from "../shared/Button";
import { Field } from "../shared/Field";
import { formatTime } from "../shared/format";
import { type Draft, type Entry, type MapName, newId, part, withPart } from "./card";
import { t } from "./messages";

export interface Model {
  draft: Draft;
  /** Sets an entry, or without one removes it. */
  put: (map: MapName, id: string, entry?: Entry) => void;
}

interface Edited {
  entry: Entry;
  onChange: (entry: Entry) => void;
}

/** The first entry of a map, or of one kind in it. Further ones stay as they are. */
export function first({ draft, put }: Model, map: MapName, kind?: string): Edited {
  const [id, entry] = Object.entries(draft[map] ?? {}).find(([, own]) => !kind || own.kind === kind) ?? [
    newId(draft[map]),
    { kind },
  ];
  return { entry, onChange: (changed) => put(map, id, changed) };
}

export function Text({
  label,
  value = "",
  onInput,
}: {
  label: string;
  value: string | undefined;
  onInput: (text: string) => void;
}): JSX.Element {
  return (
    <Field label={label}>
      {(own) => (
        <input
          {...own}
          autocomplete="off"
          value={value}
          onInput={({ currentTarget }) => onInput(currentTarget.value)}
        />
      )}
    </Field>
  );
}

type Use = keyof typeof t.uses;

export const purposeOf = ({ features, contexts }: Entry): Use =>
  (["mobile", "fax", "work", "private"] as const).find((use) => features?.[use] || contexts?.[use]) ?? "other";

function withUse(entry: Entry, use: string): Entry {
  const flag = (...uses: string[]): Entry["contexts"] => (uses.includes(use) ? { [use]: true } : undefined);
  return { ...entry, label: undefined, features: flag("mobile", "fax"), contexts: flag("work", "private") };
}

const INPUTS = { emails: ["address", "email"], phones: ["number", "tel"], links: ["uri", "url"] } as const;
type Repeated = keyof typeof INPUTS | "addresses";

function Value({ map, entry, onChange }: Edited & { map: Repeated }): JSX.Element {
  if (map !== "addresses") {
    const [key, mode] = INPUTS[map];
    // The type "email" would refuse international addresses.
    return (
      <input
        aria-label={t[map]}
        inputMode={mode}
        autocomplete="off"
        autocapitalize="none"
        spellcheck={false}
        pattern={map === "emails" ? ".+@.+" : undefined}
        defaultValue={entry[key]}
        onInput={({ currentTarget }) => onChange({ ...entry, [key]: currentTarget.value.trim() })}
      />
    );
  }
  const parts: [string, ...string[]][] = [
    [t.street, "number", "name"],
    [t.postcode, "postcode"],
    [t.city, "locality"],
    [t.region, "region"],
    [t.country, "country"],
  ];
  const split = entry.components?.length ? entry : withPart(entry, ["name"], entry.full ?? "");
  return (
    <div class="contact-grid">
      {parts.map(([label, ...kinds]) => (
        <Text
          key={label}
          label={label}
          value={part(split, ...kinds).replaceAll("\n", ", ")}
          onInput={(text) => onChange(withPart(split, kinds, text))}
        />
      ))}
    </div>
  );
}

/** Any number of addresses or numbers, each with its use. */
export function Entries({ map, draft, put }: Model & { map: Repeated }): JSX.Element {
  const box = useRef<HTMLFieldSetElement>(null);
  const [added, setAdded] = useState<string>();
  useLayoutEffect(() => box.current?.querySelector<HTMLElement>(`[data-id="${added}"] input`)?.focus(), [added]);
  const uses: Use[] = map === "phones" ? ["mobile", "work", "private", "fax", "other"] : ["work", "private", "other"];
  return (
    <fieldset ref={box}>
      <legend>{t[map]}</legend>
      {Object.entries(draft[map] ?? {}).map(([id, entry]) => (
        <div key={id} data-id={id} class="contact-entry">
          <Value map={map} entry={entry} onChange={(changed) => put(map, id, changed)} />
          <select
            aria-label={t.use}
            value={entry.label ? "" : purposeOf(entry)}
            onChange={({ currentTarget }) => put(map, id, withUse(entry, currentTarget.value))}
          >
            {entry.label && <option value="">{entry.label}</option>}
            {uses.map((use) => (
              <option key={use} value={use}>
                {t.uses[use]}
              </option>
            ))}
          </select>
          <IconButton
            icon={X}
            label={t.remove}
            onClick={() => {
              put(map, id);
              box.current?.querySelector<HTMLElement>(":scope > button")?.focus();
            }}
          />
        </div>
      ))}
      <Button
        variant="quiet"
        icon={Plus}
        onClick={() => {
          const id = newId(draft[map]);
          put(map, id, {});
          setAdded(id);
        }}
      >
        {t.add[map]}
      </Button>
    </fieldset>
  );
}

/** The year is optional, which a date input does not allow. */
export function Birthday({ entry, onChange }: Edited): JSX.Element {
  const known = entry.date ?? {};
  const [year, month, day] = known.utc?.slice(0, 10).split("-").map(Number) ?? [known.year, known.month, known.day];
  const change =
    (key: string) =>
    ({ currentTarget }: { currentTarget: { value: string } }): void => {
      const date = { year, month, day, [key]: Number(currentTarget.value) || undefined };
      onChange({ ...entry, date: Object.values(date).some(Boolean) ? date : undefined });
    };
  const lastDay = new Date(year ?? 2000, month ?? 1, 0).getDate();
  return (
    <fieldset>
      <legend>{t.birthday}</legend>
      <div class="contact-date row">
        <input
          type="number"
          aria-label={t.day}
          placeholder={t.day}
          min={1}
          max={lastDay}
          required={Boolean(month && !year)}
          value={day ?? ""}
          onInput={change("day")}
        />
        <select aria-label={t.month} required={Boolean(day)} value={month ?? ""} onChange={change("month")}>
          <option value="">{t.month}</option>
          {Array.from({ length: 12 }, (_, index) => (
            <option key={index} value={index + 1}>
              {formatTime(Date.UTC(2000, index, 15), { month: "long" })}
            </option>
          ))}
        </select>
        <input
          type="number"
          aria-label={t.year}
          placeholder={t.year}
          min={1000}
          max={9999}
          value={year ?? ""}
          onInput={change("year")}
        />
      </div>
    </fieldset>
  );
}
