// Applies one rule to the mail that is already in a mailbox.
import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import { call, unless } from "../../jmap/client";
import type { GetResponse } from "../../jmap/types";
import { change, findAgain, pages } from "../../mail/changes";
import { type Change, chunks, type Filed } from "../../mail/emails";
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
import { BODY_ARGUMENTS, type Body, textsOf } from "./body";
import { describeActions, describeConditions } from "./describe";
import { matches, propertiesOf } from "./matching";
import { t } from "./messages";
import type { Rule } from "./sieve";

/** The server reads the header of each email of a page. */
const PAGE = 200;
/** The emails whose text one request loads. */
const BODIES = 20;

interface Scan {
  mailboxId: string;
  found: Filed[];
  checked: number;
  skipped: number;
  isDone: boolean;
  error?: string;
}

const start = (mailboxId: string): Scan => ({ mailboxId, found: [], checked: 0, skipped: 0, isDone: false });

async function parse(blobId: string): Promise<Body | undefined> {
  const given = { ...BODY_ARGUMENTS, blobIds: [blobId] };
  const response = call<{ parsed: Record<string, Body> | null }>("Email/parse", given);
  return (await response.catch(unless("requestTooLarge")))?.parsed?.[blobId];
}

/** Undefined if they do not fit into one response. */
async function bodiesOf(emails: Filed[]): Promise<(Body & { id: string })[] | undefined> {
  const given = { ...BODY_ARGUMENTS, ids: emails.map(({ id }) => id) };
  return (await call<GetResponse<Body & { id: string }>>("Email/get", given).catch(unless("requestTooLarge")))?.list;
}

/** Each email with its verdict. A body is loaded only if the other conditions leave the verdict open. */
async function* verdicts(rule: Rule, page: Filed[]): AsyncGenerator<[Filed, boolean | undefined]> {
  const hasBody = rule.conditions.some(({ field }) => field === "body");
  const open: Filed[] = [];
  for (const email of page) {
    const verdict = matches(rule, email);
    if (hasBody && verdict === undefined) open.push(email);
    else yield [email, verdict];
  }
  for (const emails of chunks(open, BODIES)) {
    const bodies = await bodiesOf(emails);
    for (const email of emails) {
      const body = (bodies ?? (await bodiesOf([email])))?.find(({ id }) => id === email.id);
      yield [email, matches(rule, email, await textsOf(body, parse))];
    }
  }
}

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
        for await (const [{ id, mailboxIds, keywords }, verdict] of verdicts(rule, page)) {
          if (!isCurrent) return;
          if (verdict) scan.found.push({ id, mailboxIds, keywords });
          if (verdict === undefined) scan.skipped++;
          if (++scan.checked % BODIES === 0) publish();
        }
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
  if (!describeActions(rule)) {
    show(t.existing.title, <p>{t.existing.noEffect}</p>);
  } else {
    present((close) => <ApplyDialog rule={rule} onClose={close} />);
  }
}
