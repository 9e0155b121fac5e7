import { type Signal, signal } from "@preact/signals";
import type { JSX } from "preact";
import { setKeywords, type Target, wholeThreads } from "../mail/actions";
import { Field } from "../shared/Field";
import { ask, toastError } from "../shared/overlays";
import type { Label } from "./keyword";
import { t } from "./messages";
import { parseLabel, saveLabels } from "./naming";
import { keywordsOf, labelFor, listLabels, STANDARD } from "./state";

interface Props {
  labels: Label[];
  /** The keywords of each conversation. Undefined for a whole list. */
  present: string[][] | undefined;
  /** The keywords to add (true) and to remove (false). */
  chosen: Signal<Map<string, boolean>>;
}

function Choices({ labels, present, chosen }: Props): JSX.Element {
  /** Undefined if only some conversations have it, or may have it. */
  function stateOf(keyword: string): boolean | undefined {
    const states = new Set(present?.map((keywords) => keywords.includes(keyword)));
    return chosen.value.get(keyword) ?? (states.size === 1 ? states.has(true) : undefined);
  }
  return (
    <>
      <div class="label-choices">
        {labels.map(({ keyword, name }) => (
          <label key={keyword} class="row">
            <input
              type="checkbox"
              checked={stateOf(keyword) === true}
              indeterminate={stateOf(keyword) === undefined}
              onChange={() => {
                chosen.value = new Map(chosen.value).set(keyword, !stateOf(keyword));
              }}
            />
            <bdi class="truncate">{name}</bdi>
          </label>
        ))}
      </div>
      <Field label={t.newLabel}>{(field) => <input {...field} name="name" dir="auto" autocomplete="off" />}</Field>
    </>
  );
}

/** Asks which labels the conversations get and lose. */
export async function askLabels(target: Target): Promise<void> {
  const threads = Array.isArray(target.threads) ? await wholeThreads(target.threads, target.source) : undefined;
  const present = threads?.map(keywordsOf);
  const chosen = signal(new Map<string, boolean>());
  ask({
    title: t.labels,
    submit: t.apply,
    body: <Choices labels={listLabels([...STANDARD, ...(present?.flat() ?? [])])} present={present} chosen={chosen} />,
    onSubmit: async (value) => {
      const typed = parseLabel(value("name"));
      const wanted = new Map(chosen.value);
      if (typed) wanted.set(typed.keyword, true);
      if (wanted.size === 0) return;
      const added = [...wanted].flatMap(([keyword, is]) => (is ? keyword : []));
      saveLabels(added.map((keyword) => (keyword === typed?.keyword ? typed : labelFor(keyword)))).catch(toastError);
      setKeywords(target, Object.fromEntries(wanted), t.changed).catch(toastError);
    },
  });
}
