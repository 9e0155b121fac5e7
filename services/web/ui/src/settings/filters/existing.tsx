// Applies one rule to the mail that is already in a mailbox.
import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import { change, findAgain, pages } from "../../mail/changes";
import type { Change, Filed } from "../../mail/emails";
import { findRole, labelOf, mailboxes, pathOf } from "../../mail/mailboxes";
import { Button } from "../../shared/Button";
import { Dialog } from "../../shared/Dialog";
import { Field } from "../../shared/Field";
import { useAction } from "../../shared/hooks";
import { errorText } from "../../shared/http";
import { common } from "../../shared/messages";
import { present, show } from "../../shared/overlays";
import { Notice } from "../../shared/Status";
import { Choice } from "../Choice";
import { describeActions, describeConditions } from "./describe";
import { matches, propertiesOf } from "./matching";
import { t } from "./messages";
import type { Rule } from "./sieve";

/** The server reads the header of each email of a page. */
const PAGE = 200;

interface Scan {
  mailboxId: string;
  found: Filed[];
  checked: number;
  skipped: number;
  isDone: boolean;
  error?: string;
}

const start = (mailboxId: string): Scan => ({ mailboxId, found: [], checked: 0, skipped: 0, isDone: false });

/** Checks a mailbox page by page, until the component goes. Also returns the function that starts again. */
function useScan(rule: Rule, mailboxId: string): [Scan, () => void] {
  const [shown, setShown] = useState(start(mailboxId));
  const [round, setRound] = useState(0);
  useEffect(() => {
    let isCurrent = true;
    const scan = start(mailboxId);
    const publish = (end?: Partial<Scan>) => isCurrent && setShown({ ...scan, ...end });
    async function run(): Promise<void> {
      const properties = [...new Set(rule.conditions.flatMap(propertiesOf))];
      for await (const page of pages({ inMailbox: mailboxId }, properties, PAGE)) {
        if (!isCurrent) return;
        for (const email of page) {
          const { id, mailboxIds, keywords } = email;
          const verdict = matches(rule, email);
          if (verdict) scan.found.push({ id, mailboxIds, keywords });
          if (verdict === undefined) scan.skipped++;
        }
        scan.checked += page.length;
        publish();
      }
      publish({ isDone: true });
    }
    publish();
    run().catch((error) => publish({ error: errorText(error) }));
    return () => {
      isCurrent = false;
    };
  }, [mailboxId, round]);
  return [shown.mailboxId === mailboxId ? shown : start(mailboxId), () => setRound(round + 1)];
}

const targetOf = ({ moveTo }: Rule) => mailboxes.value.find((mailbox) => pathOf(mailbox) === moveTo);

async function apply(rule: Rule, { mailboxId, found }: Scan): Promise<void> {
  const target = targetOf(rule);
  if (rule.moveTo && !target) throw new Error(t.folderMissing);
  const wanted: Change = {
    keywords: {
      ...(rule.markRead && { $seen: true }),
      ...(rule.star && { $flagged: true }),
      ...(rule.label && { [rule.label.keyword]: true }),
    },
    mailboxIds: target && { [mailboxId]: false, [target.id]: true },
  };
  // An email that has left the mailbox since the count stays where it is.
  const emails = (await findAgain(found)).filter(({ mailboxIds }) => mailboxIds[mailboxId]);
  await change(emails, () => wanted, t.existing.done(emails.length));
}

function ApplyDialog({ rule, onClose }: { rule: Rule; onClose: () => void }): JSX.Element {
  const [mailboxId, setMailboxId] = useState(findRole("inbox")?.id ?? "");
  const [scan, restart] = useScan(rule, mailboxId);
  const action = useAction();
  const error = scan.error ?? action.error;
  const isReady = scan.isDone && scan.found.length > 0;
  return (
    <Dialog title={t.existing.title} onClose={onClose}>
      <div class="stack">
        <p>{`${describeConditions(rule)} → ${describeActions(rule)}`}</p>
        <p class="muted">{t.existing.about}</p>
        <Field label={t.existing.folder}>
          {(field) => (
            <Choice
              {...field}
              value={mailboxId}
              options={mailboxes.value.map((mailbox) => [mailbox.id, labelOf(mailbox)] as const)}
              onChange={setMailboxId}
            />
          )}
        </Field>
        <p role="status" aria-busy={!scan.isDone}>
          {scan.isDone ? t.existing.found(scan.found.length, scan.checked) : t.existing.checking(scan.checked)}
        </p>
        {scan.skipped > 0 && <Notice tone="warning">{t.existing.skipped(scan.skipped)}</Notice>}
        {error && <Notice tone="danger">{error}</Notice>}
        <div class="actions">
          <Button onClick={onClose}>{common.cancel}</Button>
          {scan.error && <Button onClick={restart}>{common.retry}</Button>}
          <Button
            variant="primary"
            disabled={!isReady}
            aria-disabled={!isReady || action.isBusy}
            onClick={() => action.run(() => apply(rule, scan).then(onClose))}
          >
            {t.existing.apply}
          </Button>
        </div>
      </div>
    </Dialog>
  );
}

/** Shows the number of matches, and then offers to move and mark them. */
export function askToApply(given: Rule): void {
  const rule = { ...given, forwardTo: "", discard: false };
  const hasBody = rule.conditions.some(({ field }) => field === "body");
  if (hasBody || !describeActions(rule)) {
    show(t.existing.title, <p>{hasBody ? t.existing.hasBody : t.existing.noEffect}</p>);
  } else {
    present((close) => <ApplyDialog rule={rule} onClose={close} />);
  }
}
