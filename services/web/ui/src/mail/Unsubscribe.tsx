// One-click unsubscribe (RFC 8058). The server checks the list's signature and makes the request.
import { MailX } from "lucide-preact";
import type { JSX } from "preact";
import { call } from "../jmap/client";
import { Button } from "../shared/Button";
import { useLoad } from "../shared/hooks";
import { messages } from "../shared/i18n";
import { ask, toastError } from "../shared/overlays";
import { change } from "./changes";
import { type Summary, withPending } from "./emails";

export const t = messages("unsubscribe", {
  list: "This message is from a mailing list.",
  unsubscribe: "Unsubscribe",
  question: (host: string) => `${host} will be asked to stop sending you this list's messages.`,
  done: "You have unsubscribed from this list.",
});

export function Unsubscribe({ email }: { email: Summary }): JSX.Element | null {
  const emailId = email.id;
  const host = useLoad(() => call<{ host: string | null }>("Email/checkUnsubscribe", { emailId }), emailId).data?.host;
  if (!host) return null;
  const isDone = "$unsubscribed" in withPending(email).keywords;
  const confirm = (): void =>
    ask({
      title: t.unsubscribe,
      submit: t.unsubscribe,
      body: <p>{t.question(host)}</p>,
      onSubmit: async () => {
        await call("Email/unsubscribe", { emailId });
        change([email], () => ({ keywords: { $unsubscribed: true } })).catch(toastError);
      },
    });
  return (
    <div class="notice message-notice images-notice">
      <MailX size={16} aria-hidden />
      <p>{isDone ? t.done : t.list}</p>
      {!isDone && (
        <div class="row">
          <Button variant="quiet" onClick={confirm}>
            {t.unsubscribe}
          </Button>
        </div>
      )}
    </div>
  );
}
