import type { JSX } from "preact";
import { call } from "../jmap/client";
import { t } from "../mail/messages";
import { useLoad } from "../shared/hooks";
import type { Page } from "./deleted";
import { periodText } from "./period";

/** Asks before a deletion. It promises recovery only after the server has confirmed the period. */
export function DeleteWarning({ messages }: { messages: number }): JSX.Element {
  const period = useLoad(() => call<Page>("DeletedEmail/list", { limit: 1 })).data?.recoveryPeriod;
  return (
    <>
      <p>{t.deleteQuestion(t.messages(messages))}</p>
      <p aria-live="polite">
        {period ? t.recoverable(periodText(period)) : period === 0 ? t.permanent : t.maybePermanent}
      </p>
    </>
  );
}
