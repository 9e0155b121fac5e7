import type { JSX } from "preact";
import { useId, useLayoutEffect, useRef, useState } from "preact/hooks";
import { Button } from "../shared/Button";
import { distinct, formatAddress, formatList } from "./addresses";
import { swapSignature } from "./body";
import { RECIPIENT_FIELDS } from "./content";
import type { Draft } from "./Draft";
import { identities, identityOf } from "./identities";
import { t } from "./messages";
import { RecipientField } from "./RecipientField";

function changeIdentity(draft: Draft, identityId: string): void {
  const content = draft.content.value;
  const [old, next] = [identityOf(content.identityId), identityOf(identityId)];
  const bcc = distinct([...distinct(content.bcc, old.bcc ?? []), ...(next.bcc ?? [])]);
  draft.edit({ identityId, bcc, body: swapSignature(content, old, next) });
}

/** From, To, Cc, Bcc, the identity's Reply-To, and Subject. */
export function HeaderFields({ draft }: { draft: Draft }): JSX.Element {
  const id = useId();
  const content = draft.content.value;
  const shown = useRef(new Set(["to"])).current;
  const [added, setAdded] = useState<string>();
  for (const field of RECIPIENT_FIELDS) if (content[field].length || field === added) shown.add(field);
  useLayoutEffect(() => document.getElementById(`${id}-${added}`)?.focus(), [added]);
  const hidden = RECIPIENT_FIELDS.filter((field) => !shown.has(field));
  const replyTo = identities.value.length ? formatList(identityOf(content.identityId).replyTo ?? []) : "";
  // A reply may start with an address that has no identity of its own.
  const first = useRef(content.identityId).current;
  const further = identities.value.length && first.includes(" ") ? [{ ...identityOf(first), id: first }] : [];
  const senders = [...further, ...identities.value];

  return (
    <div class="header-fields">
      {senders.length > 1 && (
        <div class="header-field">
          <label for={`${id}-from`}>{t.from}</label>
          <select
            id={`${id}-from`}
            value={content.identityId === further[0]?.id ? first : identityOf(content.identityId).id}
            onChange={(event) => changeIdentity(draft, event.currentTarget.value)}
          >
            {senders.map((identity) => (
              <option key={identity.id} value={identity.id}>
                {formatAddress(identity)}
              </option>
            ))}
          </select>
        </div>
      )}
      {RECIPIENT_FIELDS.filter((field) => shown.has(field)).map((field) => (
        <div key={field} class="header-field">
          <label for={`${id}-${field}`}>{t[field]}</label>
          <RecipientField
            id={`${id}-${field}`}
            value={content[field]}
            refused={Object.keys(draft.problem.value?.replies ?? {})}
            onChange={(change) => draft.edit({ [field]: change(draft.content.value[field]) })}
          />
          {field === "to" &&
            hidden.map((other) => (
              <Button key={other} variant="quiet" aria-label={t.addField(t[other])} onClick={() => setAdded(other)}>
                {t[other]}
              </Button>
            ))}
        </div>
      ))}
      {replyTo && (
        <div class="header-field">
          <label for={`${id}-reply-to`} class="long">
            {t.replyTo}
          </label>
          <input id={`${id}-reply-to`} readOnly value={replyTo} />
        </div>
      )}
      <div class="header-field">
        <label for={`${id}-subject`}>{t.subject}</label>
        <input
          id={`${id}-subject`}
          dir="auto"
          autocomplete="off"
          value={content.subject}
          onInput={(event) => draft.edit({ subject: event.currentTarget.value })}
        />
      </div>
    </div>
  );
}
