import { optionsOf } from "../settings/Choice";
import { ask } from "../shared/overlays";
import type { Occurrence, Period, Scope, Target } from "./api";
import { titleOf, when } from "./format";
import { t } from "./messages";

export const targetOf = ({ id, recurrenceId, version }: Omit<Target, "scope">, scope: Scope): Target => ({
  id,
  recurrenceId,
  version,
  scope: recurrenceId ? scope : "all",
});

/** Only the organiser can split a series. */
export const scopesOf = ({ mayEdit }: { mayEdit: boolean }): [Scope, string][] =>
  optionsOf(t.scopes).filter(([scope]) => mayEdit || scope !== "following");

/** Confirms a move or a deletion, and asks which occurrences it is for. */
export function askScope(
  occurrence: Occurrence,
  action: { to: Period & { isAllDay: boolean } } | "delete",
  run: (scope: Scope) => Promise<unknown>,
): void {
  const { recurrenceId, hasAttendees, participation, isCancelled } = occurrence;
  const verb = action === "delete" ? t.delete : t.move;
  ask({
    title: `${verb} “${titleOf(occurrence)}”`,
    submit: verb,
    isDestructive: action === "delete",
    body: (
      <>
        {action !== "delete" && <p>{when(action.to, action.to.isAllDay)}</p>}
        {recurrenceId && (
          <div class="stack" role="radiogroup" aria-label={t.scope}>
            {scopesOf(occurrence).map(([scope, label]) => (
              <label key={scope} class="row">
                <input type="radio" name="scope" value={scope} defaultChecked={scope === "this"} />
                {label}
              </label>
            ))}
          </div>
        )}
        {hasAttendees && !isCancelled && <p class="muted">{participation ? t.tellsOrganizer : t.tellsAttendees}</p>}
      </>
    ),
    onSubmit: (value) => run((value("scope") || "all") as Scope),
  });
}
