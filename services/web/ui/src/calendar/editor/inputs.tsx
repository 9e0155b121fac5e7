import type { JSX } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import type { EventFields } from "../api";

/** The properties of each part of the editor. */
export interface Part {
  fields: EventFields;
  edit: (changes: Partial<EventFields>) => void;
}

const KINDS = {
  date: { type: "date", min: "1000-01-01", max: "2999-12-31" },
  time: { type: "time" },
  number: { type: "number", min: "1", max: "9999" },
} as const;

interface Props {
  kind: keyof typeof KINDS;
  label: string;
  value: string;
  min?: string;
  onChange: (value: string) => void;
}

/** Reports only valid values, and leaves half-typed ones alone. The form refuses those. */
export function ValueInput({ kind, label, value, onChange, ...limits }: Props): JSX.Element {
  const ref = useRef<HTMLInputElement>(null);
  useLayoutEffect(() => {
    if (ref.current && ref.current.value !== value) ref.current.value = value;
  }, [value]);
  function onInput(): void {
    if (ref.current?.validity.valid)
      onChange(kind === "number" ? String(ref.current.valueAsNumber) : ref.current.value);
  }
  return <input ref={ref} {...KINDS[kind]} {...limits} aria-label={label} required onInput={onInput} />;
}
