import type { JSX } from "preact";
import { Button } from "../../shared/Button";
import { Field } from "../../shared/Field";
import { common } from "../../shared/messages";
import { ask, toast } from "../../shared/overlays";
import { me, refreshMe } from "../../shared/session";
import { Section } from "../Section";
import { account } from "./account";
import { PasswordField } from "./CurrentPassword";
import { t } from "./messages";

async function change(value: (name: string) => string): Promise<void> {
  if (value("new") !== value("again")) throw new Error(common.passwordsDiffer);
  const given = {
    password: value("password"),
    newPassword: value("new"),
    revokeAppPasswords: value("revoke") === "on",
  };
  await account("POST", ["password"], given);
  toast({ text: t.passwordChanged });
  // The list of sessions follows it.
  refreshMe().catch(() => undefined);
}

function askPassword(): void {
  const body = (
    <>
      <PasswordField />
      <Field label={common.newPassword}>
        {(field) => <input {...field} name="new" type="password" autocomplete="new-password" required />}
      </Field>
      <Field label={common.newPasswordAgain}>
        {(field) => <input {...field} name="again" type="password" autocomplete="new-password" required />}
      </Field>
      <label class="row settings-check">
        <input type="checkbox" name="revoke" />
        {t.revokeAppPasswords}
      </label>
    </>
  );
  ask({ title: t.changePassword, submit: t.changePassword, body, onSubmit: change });
}

export function Password(): JSX.Element {
  if (me.value?.external) return <Section title={t.password} about={t.externalPassword} />;
  const action = <Button onClick={askPassword}>{t.changePassword}</Button>;
  return <Section title={t.password} about={t.passwordAbout} action={action} />;
}
