import { Field } from "../shared/Field";
import { ask } from "../shared/overlays";
import { fieldsToInput, fromLocalInput } from "./localTime";
import { t } from "./messages";

/** The server's `maxDelayedSend`. */
const MAX_DELAY_MS = 30 * 86_400_000;

/** Asks when to send, and proposes tomorrow morning. */
export function askSendTime(then: (at: number) => void): void {
  const morning = new Date();
  morning.setDate(morning.getDate() + 1);
  morning.setHours(8, 0, 0, 0);
  ask({
    title: t.sendLater,
    submit: t.schedule,
    body: (
      <Field label={t.sendAt} hint={t.sendAtHint}>
        {(field) => <input {...field} name="at" type="datetime-local" defaultValue={fieldsToInput(morning)} required />}
      </Field>
    ),
    onSubmit: async (value) => {
      const at = fromLocalInput(value("at"));
      if (!(at > Date.now() && at < Date.now() + MAX_DELAY_MS)) throw new Error(t.sendAtWrong);
      then(at);
    },
  });
}
