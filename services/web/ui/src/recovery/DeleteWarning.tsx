import type { JSX } from "preact";
import { sharedId } from "../jmap/accounts";
import { call } from "../jmap/client";
import { t } from "../mail/messages";
import { useLoad } from "../shared/hooks";
import { t as sharing } from "../sharing/messages";
import type { Page } from "./deleted";
import { periodText } from "./period";

/** Asks before a deletion. It promises recovery only after the server has confirmed the period. */
export function DeleteWarning({ messages }: { messages: number }): JSX.Element {
  const period = useLoad(() => call<Page>("DeletedEmail/list", { limit: 1 })).data?.recoveryPeriod;
  // Only the owner or an administrator can recover it.
  if (sharedId) return <p>{sharing.deleting(t.messages(messages))}</p>;
  return (
    <>
      <p>{t.deleteQuestion(t.messages(messages))}</p>
      <p aria-live="polite">
        {period ? t.recoverable(periodText(period)) : period === 0 ? t.permanent : t.maybePermanent}
      </p>
    </>
  );
}
