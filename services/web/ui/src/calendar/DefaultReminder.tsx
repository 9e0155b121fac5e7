import type { JSX } from "preact";
import { Choice } from "../settings/Choice";
import { Section } from "../settings/Section";
import { Field } from "../shared/Field";
import { messages } from "../shared/i18n";
import { toastError } from "../shared/overlays";
import { agenda } from "./api";
import { describeReminder } from "./format";
import { change, useLive } from "./live";
import { t as events } from "./messages";
import { DAY, HOUR } from "./time";

export const t = messages("defaultReminder", {
  label: "Default reminder",
  hint: "For new events and for the meetings that you accept, also on your phone.",
  none: "None",
});

const PRESETS = [0, 5, 10, 15, 30, HOUR, 2 * HOUR, DAY];

/** The section of the settings. */
export function DefaultReminder(): JSX.Element | null {
  const { data } = useLive(() => agenda("Agenda/list", {}));
  if (!data) return null;
  // A CalDAV client may have set other times, or several.
  const lists = [[], ...PRESETS.map((minutes) => [minutes]), data.defaultReminders];
  const options = new Map(lists.map((list) => [list.join(), list.map(describeReminder).join(", ") || t.none]));
  const set = (value: string) =>
    change("Agenda/setDefaultReminder", { minutes: value ? Number.parseInt(value, 10) : null }).catch(toastError);
  return (
    <Section title={events.calendar}>
      <div class="settings-pair">
        <Field label={t.label} hint={t.hint}>
          {(field) => <Choice {...field} value={data.defaultReminders.join()} options={[...options]} onChange={set} />}
        </Field>
      </div>
    </Section>
  );
}
