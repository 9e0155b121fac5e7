import type { JSX } from "preact";
import { Notice } from "../shared/Status";
import { Input } from "./Input";
import { text } from "./messages";
import { State } from "./State";
import type { Alias } from "./types";

type Props = Omit<Alias, "address">;

/** The targets of an alias, of forwarding or of redirects, with the dead ones marked. */
export function Targets({ targets, hiddenTargets, deadTargets }: Props): JSX.Element {
  const dead = new Set(deadTargets);
  return (
    <>
      <ul class="addresses">
        {targets.map((target) => (
          <li key={target}>
            {target} {dead.has(target) && <State name="dead" />}
          </li>
        ))}
      </ul>
      {hiddenTargets > 0 && <p class="muted">{text.hiddenTargets(hiddenTargets)}</p>}
    </>
  );
}

/** The field `targets` of a dialog. With `ifEmpty`, a hint, it may be left empty. */
export function TargetsInput({ current, ifEmpty }: { current?: Props; ifEmpty?: string }): JSX.Element {
  return (
    <>
      <Input
        label={text.targets}
        name="targets"
        hint={`${text.targetsHint} ${ifEmpty ?? ""}`.trim()}
        value={current?.targets.join(", ")}
        isOptional={ifEmpty !== undefined}
      />
      {current && current.hiddenTargets > 0 && (
        <Notice tone="warning">
          {text.hiddenTargets(current.hiddenTargets)} {text.dropped}
        </Notice>
      )}
    </>
  );
}
