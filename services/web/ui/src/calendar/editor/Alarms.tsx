import { BellPlus, X } from "lucide-preact";
import type { JSX } from "preact";
import { Choice } from "../../settings/Choice";
import { Button, IconButton } from "../../shared/Button";
import { describeReminder } from "../format";
import { t as events } from "../messages";
import { DAY, HOUR, WEEK } from "../time";
import type { Part } from "./inputs";
import { t } from "./messages";

/** In the order in which the button adds them. */
const PRESETS = [10, HOUR, DAY, WEEK, 0, 5, 15, 30, 2 * HOUR, 12 * HOUR, 2 * DAY];

export function Alarms({ fields: { reminders }, edit }: Part): JSX.Element {
  const unused = PRESETS.filter((minutes) => !reminders.includes(minutes));
  const options = (own: number) =>
    [own, ...unused].sort((a, b) => a - b).map((minutes) => [minutes, describeReminder(minutes)] as const);
  return (
    <fieldset class="event-group">
      <legend>{events.reminders}</legend>
      {reminders.map((minutes, at) => (
        <div key={at} class="row">
          <Choice
            aria-label={events.reminder}
            value={minutes}
            options={options(minutes)}
            onChange={(chosen) => edit({ reminders: reminders.with(at, chosen) })}
          />
          <IconButton
            icon={X}
            label={t.remove(describeReminder(minutes))}
            onClick={() => edit({ reminders: reminders.toSpliced(at, 1) })}
          />
        </div>
      ))}
      {unused.length > 0 && (
        <Button icon={BellPlus} onClick={() => edit({ reminders: [...reminders, ...unused.slice(0, 1)] })}>
          {t.addReminder}
        </Button>
      )}
    </fieldset>
  );
}
