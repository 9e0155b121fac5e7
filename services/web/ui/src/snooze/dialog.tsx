import { sharedId } from "../jmap/accounts";
import "./snooze.css";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { fieldsToInput, fromLocalInput, utcDate } from "../compose/localTime";
import { readBack, set } from "../jmap/client";
import type { Mailbox } from "../jmap/types";
import { type Target, wholeThreads } from "../mail/actions";
import { change, write } from "../mail/changes";
import { isSnoozed, loadMailboxes, mailboxes, SNOOZED } from "../mail/mailboxes";
import { closeConversation } from "../mail/view";
import { Field } from "../shared/Field";
import { dateTime, formatTime } from "../shared/format";
import { ask, toast, toastError } from "../shared/overlays";
import { t } from "./messages";
import { presets } from "./times";

export const canSnooze = ({ source, threads }: Target): boolean =>
  !sharedId && Array.isArray(threads) && (source?.role === "inbox" || isSnoozed(source));

async function snoozedMailbox(): Promise<Mailbox> {
  let refusal: unknown;
  if (!mailboxes.value.some(isSnoozed)) {
    // Another tab may have been faster.
    await set("Mailbox", { create: { m: { name: SNOOZED } } }).catch((error) => {
      refusal = error;
    });
    await readBack(loadMailboxes);
  }
  const found = mailboxes.value.find(isSnoozed);
  if (!found) throw refusal;
  return found;
}

async function snooze({ threads, source, isOpen, selectedIn }: Target, until: number): Promise<void> {
  if (!Array.isArray(threads) || !source) return;
  const to = await snoozedMailbox();
  selectedIn?.clearSelection();
  if (isOpen && source.id !== to.id) closeConversation();
  const emails = (await wholeThreads(threads, source)).flat().filter(({ mailboxIds }) => mailboxIds[source.id]);
  const details = { snooze: { mailboxId: to.id, until: utcDate(until) } };
  const text = t.snoozed(dateTime(until));
  const move = { mailboxIds: { [source.id]: false, [to.id]: true } };
  if (source.id !== to.id) return change(emails, () => move, text, details);
  await write(new Map(emails.map(({ id }) => [id, move])), details);
  toast({ text });
}

function Choices(): JSX.Element {
  const [times] = useState(() => presets(new Date()).map(([name, time]) => [name, fieldsToInput(time)] as const));
  const first = times[0]?.[1] ?? "";
  const [chosen, choose] = useState(first);
  const radio = (value: string): JSX.Element => (
    <input type="radio" name="preset" value={value} checked={chosen === value} onChange={() => choose(value)} />
  );
  return (
    <>
      <fieldset class="snooze-choices" aria-label={t.title}>
        {times.map(([name, value]) => (
          // biome-ignore lint/a11y/noLabelWithoutControl: `radio` renders the control
          <label key={name} class="row">
            {radio(value)}
            {t[name]}
            <span class="muted">{formatTime(value, { weekday: "short", hour: "numeric", minute: "2-digit" })}</span>
          </label>
        ))}
        {/* biome-ignore lint/a11y/noLabelWithoutControl: `radio` renders the control */}
        <label class="row">
          {radio("")}
          {t.custom}
        </label>
      </fieldset>
      {!chosen && (
        <Field label={t.dateAndTime}>
          {(field) => <input {...field} name="at" type="datetime-local" defaultValue={first} required />}
        </Field>
      )}
    </>
  );
}

export function askSnooze(target: Target): void {
  if (!canSnooze(target)) return;
  ask({
    title: t.title,
    submit: t.snooze,
    body: <Choices />,
    onSubmit: async (value) => {
      const until = fromLocalInput(value("preset") || value("at"));
      if (!(until > Date.now())) throw new Error(t.past);
      snooze(target, until).catch(toastError);
    },
  });
}
