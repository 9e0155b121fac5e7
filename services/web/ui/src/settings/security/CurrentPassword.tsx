import type { JSX } from "preact";
import { Field } from "../../shared/Field";
import { RecentSignOn } from "../../shared/SignOn";
import { me } from "../../shared/session";
import { t } from "./messages";

/** Confirms a change of credentials: by a recent single sign-on, or by the field `password`. */
export function CurrentPassword(): JSX.Element {
  return me.value?.sso ? <RecentSignOn /> : <PasswordField />;
}

export function PasswordField(): JSX.Element {
  return (
    <>
      {/* Tells a password manager which account this is. */}
      <input hidden readOnly autocomplete="username" value={me.value?.address} />
      <Field label={t.currentPassword}>
        {(field) => <input {...field} name="password" type="password" autocomplete="current-password" required />}
      </Field>
    </>
  );
}
