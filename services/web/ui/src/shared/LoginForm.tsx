import type { JSX } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { Field } from "./Field";
import { Form } from "./Form";
import { HttpError } from "./http";
import { common } from "./messages";
import { SignOn } from "./SignOn";
import { logIn } from "./session";

/** With `address`, only that account can log in. */
export function LoginForm({ address }: { address?: string }): JSX.Element {
  const [needsCode, setNeedsCode] = useState(false);
  const first = useRef<HTMLInputElement>(null);
  const code = useRef<HTMLInputElement>(null);
  useEffect(() => (code.current ?? (address ? null : first.current))?.focus(), [needsCode]);

  async function submit(value: (name: string) => string): Promise<void> {
    try {
      await logIn(value("address").trim(), value("password"), value("code").trim() || undefined);
    } catch (error) {
      if (!(error instanceof HttpError && error.kind === "code-required")) throw error;
      setNeedsCode(true);
    }
  }

  return (
    <>
      <Form submit={common.logIn} onSubmit={submit}>
        <Field label={common.address}>
          {(field) => (
            <input
              {...field}
              ref={first}
              name="address"
              inputMode="email"
              autocomplete="username"
              autocapitalize="none"
              spellcheck={false}
              defaultValue={address}
              readOnly={Boolean(address)}
              required
            />
          )}
        </Field>
        <Field label={common.password}>
          {(field) => <input {...field} name="password" type="password" autocomplete="current-password" required />}
        </Field>
        {needsCode && (
          <Field label={common.code} hint={common.codeHint}>
            {(field) => <input {...field} ref={code} name="code" autocomplete="one-time-code" required />}
          </Field>
        )}
      </Form>
      <SignOn address={() => first.current?.value ?? ""} keepsPage={Boolean(address)} />
    </>
  );
}
