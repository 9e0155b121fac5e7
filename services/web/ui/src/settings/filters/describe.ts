import { t as labelling } from "../../labels/messages";
import { labelFor } from "../../labels/state";
import { labelOf, mailboxes, pathOf } from "../../mail/mailboxes";
import { t } from "./messages";
import type { Condition, Rule } from "./sieve";

/** The name that the user sees, or undefined if the mailbox no longer exists. */
export function folderLabel(path: string): string | undefined {
  const mailbox = mailboxes.value.find((mailbox) => pathOf(mailbox) === path);
  return mailbox && labelOf(mailbox);
}

function condition({ field, header, match, value }: Condition): string {
  const wanted = field === "size" ? `${value} KiB` : `“${value}”`;
  return `${field === "header" ? header : t.fields[field]} ${t.matches[match]} ${wanted}`;
}

export function describeActions(rule: Rule): string {
  const actions = [
    rule.moveTo && `${t.moveTo} ${folderLabel(rule.moveTo) ?? rule.moveTo}`,
    rule.markRead && t.markRead,
    rule.star && t.star,
    rule.label && `${labelling.addLabel} “${labelFor(rule.label.keyword).name}”`,
    rule.forwardTo && `${t.forwardTo} ${rule.forwardTo}`,
    rule.discard && t.discard,
  ];
  return actions.filter(Boolean).join(", ");
}

export function describeConditions({ conditions, join }: Rule): string {
  return conditions.map(condition).join(` ${join === "all" ? t.and : t.or} `) || t.everyMessage;
}
