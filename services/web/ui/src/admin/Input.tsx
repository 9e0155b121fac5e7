import type { JSX } from "preact";
import { Field } from "../shared/Field";

interface Props {
  label: string;
  name: string;
  hint?: string;
  value?: string;
  kind?: "password" | "number";
  isOptional?: boolean;
}

/** A labelled input in a dialog's form. */
export function Input({ label, name, hint, value, kind, isOptional }: Props): JSX.Element {
  const shared = { name, defaultValue: value, required: !isOptional };
  return (
    <Field label={label} hint={hint}>
      {(field) => {
        if (kind === "password") return <input {...field} {...shared} type="password" autocomplete="new-password" />;
        if (kind === "number") return <input {...field} {...shared} type="number" min={0} step="any" />;
        return <input {...field} {...shared} autocomplete="off" autocapitalize="none" spellcheck={false} />;
      }}
    </Field>
  );
}

/** Its value in the form is "on" or "". */
export function Checkbox({
  label,
  name,
  isChecked,
}: {
  label: string;
  name: string;
  isChecked?: boolean;
}): JSX.Element {
  return (
    <label class="row">
      <input type="checkbox" name={name} defaultChecked={isChecked} />
      {label}
    </label>
  );
}

interface SelectProps extends Pick<Props, "label" | "name" | "hint" | "value"> {
  /** Labels by value. */
  options: Record<string, string>;
  onChange?: (value: string) => void;
}

export function Select({ label, name, hint, value, options, onChange }: SelectProps): JSX.Element {
  return (
    <Field label={label} hint={hint}>
      {(field) => (
        <select {...field} name={name} onChange={(event) => onChange?.(event.currentTarget.value)}>
          {Object.entries(options).map(([key, text]) => (
            <option key={key} value={key} selected={key === value}>
              {text}
            </option>
          ))}
        </select>
      )}
    </Field>
  );
}
