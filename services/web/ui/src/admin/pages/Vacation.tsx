import type { JSX } from "preact";
import { fromLocalInput, toLocalInput } from "../../compose/localTime";
import { Button } from "../../shared/Button";
import { Field } from "../../shared/Field";
import { dateTime } from "../../shared/format";
import { request } from "../../shared/http";
import { messages } from "../../shared/i18n";
import { common } from "../../shared/messages";
import { ask } from "../../shared/overlays";
import { Await } from "../../shared/Status";
import { may, url, useGet } from "../api";
import { Facts } from "../Figures";
import { Checkbox, Input } from "../Input";
import { text } from "../messages";
import type { Schemas } from "../types";

export const own = messages("vacationPage", {
  title: "Vacation reply",
  edit: "Edit vacation reply",
  about: "The user sees the same reply in web mail. The audit log records the change.",
  enable: "Send a vacation reply",
  on: "On",
  off: "Off",
  from: "Starts",
  until: "Ends",
  subject: "Subject",
  message: "Message",
});

type Reply = Schemas["Vacation"];

function edit(address: string, old: Reply, onDone: () => void): void {
  const time = (name: "from" | "until"): JSX.Element => {
    const ms = old[name];
    return (
      <Field label={own[name]}>
        {(field) => (
          <input {...field} name={name} type="datetime-local" defaultValue={ms ? toLocalInput(new Date(ms)) : ""} />
        )}
      </Field>
    );
  };
  ask({
    title: `${own.title}: ${address}`,
    body: (
      <>
        <Checkbox label={own.enable} name="enabled" isChecked={old.enabled || !old.text} />
        {time("from")}
        {time("until")}
        <Input label={own.subject} name="subject" value={old.subject} isOptional />
        <Field label={own.message} hint={own.about}>
          {(field) => <textarea {...field} name="text" dir="auto" rows={5} defaultValue={old.text} />}
        </Field>
      </>
    ),
    submit: common.save,
    onSubmit: (value) => {
      const [from, until] = ["from", "until"].map((name) => (value(name) ? fromLocalInput(value(name)) : null));
      // The field drops carriage returns, and a changed text would delete the reply's HTML version.
      const text = value("text") === old.text?.replaceAll("\r\n", "\n") ? old.text : value("text");
      const body = { enabled: Boolean(value("enabled")), from, until, subject: value("subject").trim(), text };
      return request("PUT", url(["accounts", address, "vacation"]), body).then(onDone);
    },
  });
}

/** The vacation reply of an account's user. */
export function Vacation({ address }: { address: string }): JSX.Element {
  const loaded = useGet<Reply>(["accounts", address, "vacation"]);
  const { data, reload } = loaded;
  return (
    <section class="stack" aria-label={own.title}>
      <div class="page-head">
        <h2>{own.title}</h2>
        {data && may("help-desk") && <Button onClick={() => edit(address, data, reload)}>{own.edit}</Button>}
      </div>
      <Await value={loaded}>
        {({ enabled, from, until, subject, text: message }) => (
          <div class="card account-facts">
            <Facts
              facts={[
                [text.state, enabled ? own.on : own.off],
                [own.from, enabled && from && dateTime(from)],
                [own.until, enabled && until && dateTime(until)],
                [own.subject, enabled && subject],
                [own.message, enabled && message],
              ]}
            />
          </div>
        )}
      </Await>
    </section>
  );
}
