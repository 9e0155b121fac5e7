import type { JSX } from "preact";
import { type Content, importance, RECEIPT_TO } from "../mail/content";
import type { Filed } from "../mail/emails";
import { searchHref } from "../mail/view";
import { Badge } from "../shared/Status";
import { classOf, searchFor } from "./Labels";
import { t } from "./messages";
import { keywordsOf, labelFor } from "./state";

/** A message's importance, its labels, what the user did with it, and its request for a read receipt. */
export function MessageMarks({ email, content }: { email: Filed; content: Content | undefined }): JSX.Element | null {
  const labels = keywordsOf([email]).map(labelFor);
  const level = content && importance(content);
  const notes = [
    level === "low" && t.low,
    email.keywords.$answered && t.answered,
    email.keywords.$forwarded && t.forwarded,
    content?.[RECEIPT_TO]?.trim() && t.receipt,
  ].filter(Boolean);
  if (!level && labels.length + notes.length === 0) return null;
  return (
    <div class="message-marks row">
      {level === "high" && <Badge tone="danger">{t.high}</Badge>}
      {labels.map((label) => (
        <a key={label.keyword} class={classOf(label)} href={searchHref(searchFor(label))} dir="auto">
          {label.name}
        </a>
      ))}
      {notes.length > 0 && <span class="muted">{notes.join(" · ")}</span>}
    </div>
  );
}
