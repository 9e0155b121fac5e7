import type { JSX } from "preact";
import { useId, useState } from "preact/hooks";
import { Field } from "../shared/Field";
import { errorText } from "../shared/http";
import type { Label } from "./keyword";
import { t } from "./messages";
import { parseLabel } from "./naming";
import { offeredLabels } from "./state";

interface Props {
  initial: Label | undefined;
  onChange: (label: Label | undefined) => void;
}

/** Takes the name of a known or a new label. A name that is not valid blocks the form. */
export function LabelField({ initial, onChange }: Props): JSX.Element {
  const [text, setText] = useState(initial?.name ?? "");
  const list = useId();

  function onInput({ currentTarget: input }: { currentTarget: HTMLInputElement }): void {
    setText(input.value);
    try {
      onChange(parseLabel(input.value));
      input.setCustomValidity("");
    } catch (error) {
      input.setCustomValidity(errorText(error));
    }
  }

  return (
    <Field label={t.addLabel}>
      {(field) => (
        <>
          <input {...field} dir="auto" autocomplete="off" list={list} value={text} onInput={onInput} />
          <datalist id={list}>
            {offeredLabels.value.map(({ keyword, name }) => (
              <option key={keyword} value={name} />
            ))}
          </datalist>
        </>
      )}
    </Field>
  );
}
