import { labelOf, mailboxes, mailboxOf, pathOf } from "../mail/mailboxes";
import { t as mail } from "../mail/messages";
import { refreshAll } from "../mail/sync";
import { mailboxHref } from "../mail/view";
import { Field } from "../shared/Field";
import { ask, toast } from "../shared/overlays";
import { navigate } from "../shared/router";
import { type Deleted, type Outcome, restore } from "./deleted";
import { t } from "./messages";

function report({ restored, overQuota, notFound }: Outcome, mailboxId: string | null): void {
  if (overQuota > 0) toast({ text: t.overQuota(mail.messages(overQuota)), durationMs: 60_000 });
  if (notFound > 0) toast({ text: t.notFound(notFound), durationMs: 60_000 });
  if (restored.length === 0) return;
  const paths = new Set(restored.map(({ mailboxName }) => mailboxName));
  const folder = mailboxOf(mailboxId) ?? mailboxes.value.find((box) => paths.size === 1 && paths.has(pathOf(box)));
  const what = mail.messages(restored.length);
  toast({
    text: folder ? t.restoredTo(what, labelOf(folder)) : t.restored(what),
    action: folder && { label: t.openFolder, run: () => navigate(mailboxHref(folder)) },
    durationMs: 20_000,
  });
}

/** Asks for the folder, and restores. `onChange` also runs after a failure, which may leave a part restored. */
export function askRestore(emails: Deleted[], onChange: () => void): void {
  ask({
    title: t.restoreTitle(mail.messages(emails.length)),
    submit: t.restore,
    body: (
      <Field label={t.target} hint={t.originalHint}>
        {(field) => (
          <select {...field} name="target">
            <option value="">{t.original}</option>
            {mailboxes.value.map((mailbox) => (
              <option key={mailbox.id} value={mailbox.id}>
                {labelOf(mailbox)}
              </option>
            ))}
          </select>
        )}
      </Field>
    ),
    onSubmit: async (value) => {
      const mailboxId = value("target") || null;
      try {
        const outcome = await restore(emails, mailboxId);
        await refreshAll();
        report(outcome, mailboxId);
      } finally {
        onChange();
      }
    },
  });
}
