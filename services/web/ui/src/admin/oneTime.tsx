import { request } from "../shared/http";
import { messages } from "../shared/i18n";
import type { MenuItem } from "../shared/Menu";
import { ask, show } from "../shared/overlays";
import { url } from "./api";
import { EndingKeys } from "./apiKeys";
import { CopyButton } from "./CopyButton";
import { Checkbox } from "./Input";
import type { Schemas } from "./types";

export const own = messages("oneTime", {
  reset: "Reset password",
  resetting:
    "The present password stops working, and the account’s sessions end. Make sure that its owner asked for this.",
  revoke: "Also revoke the app passwords",
  title: "One-time password",
  once: "Pass this password to the user now: it cannot be shown again. It is only good for choosing a new one, in web mail or on the password page.",
});

/** A dialog with a secret that the server returns only once. `name` labels the copy button. */
export function showSecret(title: string, note: string, secret: string, name: string): void {
  show(
    title,
    <div class="stack">
      <p>{note}</p>
      <div class="row">
        <code>{secret}</code>
        <CopyButton value={secret} name={name} />
      </div>
    </div>,
  );
}

export function showPassword(address: string, { password }: Schemas["IssuedPassword"]): void {
  showSecret(`${own.title}: ${address}`, own.once, password, own.title);
}

/** The action that gives an account a one-time password, and shows it. */
export function passwordReset(address: string, onDone: () => void): MenuItem {
  const run = (): void =>
    ask({
      title: `${own.reset}: ${address}`,
      body: (
        <>
          <p>{own.resetting}</p>
          <EndingKeys address={address} />
          <Checkbox label={own.revoke} name="revoke" />
        </>
      ),
      submit: own.reset,
      onSubmit: async (value) => {
        const [route, body] = [
          url(["accounts", address, "one-time-password"]),
          { revokeAppPasswords: Boolean(value("revoke")) },
        ];
        showPassword(address, await request<Schemas["IssuedPassword"]>("POST", route, body));
        onDone();
      },
    });
  return { label: own.reset, run };
}
