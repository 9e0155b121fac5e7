import { OctagonAlert } from "lucide-preact";
import type { JSX } from "preact";
import { sharedId } from "../jmap/accounts";
import { call } from "../jmap/client";
import type { GetResponse } from "../jmap/types";
import { moveOne } from "../mail/actions";
import type { Summary } from "../mail/emails";
import { t as mail } from "../mail/messages";
import type { Checked } from "../mail/sender";
import { withoutOverrides } from "../mail/text";
import { Button } from "../shared/Button";
import { useLoad } from "../shared/hooks";
import { toastError } from "../shared/overlays";
import { href } from "../shared/router";
import { t } from "./messages";
import { allow, authorOf } from "./rules";
import { type HeaderField, type Verdict, verdictOf } from "./verdict";
import "./junk.css";

interface Evidence extends Pick<Checked, "senderCheck"> {
  headers: HeaderField[];
}

async function load(id: string): Promise<Evidence | undefined> {
  return (await call<GetResponse<Evidence>>("Email/get", { ids: [id], properties: ["headers", "senderCheck"] }))
    .list[0];
}

function explain(verdict: Verdict | undefined): string[] {
  if (!verdict) return [t.unrecorded];
  if (!verdict.isJunk) return [t.moved];
  const known = Object.entries(t.reasons).flatMap(([reason, text]) => (verdict.reasons.includes(reason) ? text : []));
  return known.length > 0 ? known : [t.otherReason];
}

/** Says why a message is in Junk, and offers to take it out. */
export function JunkNotice({ email }: { email: Summary }): JSX.Element | null {
  const { data, error } = useLoad(() => load(email.id), email.id);
  if (!data && !error) return null;
  const [verdict, check, author] = [data && verdictOf(data.headers), data?.senderCheck, authorOf(email)];
  const isUnverified = check && (check.dmarc === "fail" || (check.spf !== "pass" && check.dkim !== "pass"));
  return (
    <div class="notice junk-notice" role="note" aria-label={t.why}>
      <strong class="row">
        <OctagonAlert size={16} aria-hidden />
        {t.why}
      </strong>
      <ul>
        {(error ? [error] : explain(verdict)).map((text) => (
          <li key={text}>{text}</li>
        ))}
      </ul>
      {verdict?.isJunk && verdict.words.length > 0 && (
        <p class="muted">
          {t.words} <bdi>{withoutOverrides(verdict.words.join(", "))}</bdi>
        </p>
      )}
      {!sharedId && (
        <div class="row">
          <Button onClick={() => moveOne(email, "inbox").catch(toastError)}>{mail.notJunk}</Button>
          {author && <Button onClick={() => allow(author, email).catch(toastError)}>{t.allow}</Button>}
          {verdict?.reasons.includes("blocked-sender") && <a href={href(["settings", "senders"])}>{t.lists.block}</a>}
        </div>
      )}
      {!sharedId && author && isUnverified && <small class="muted">{t.unverified}</small>}
    </div>
  );
}
