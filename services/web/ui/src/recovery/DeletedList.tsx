import { ArchiveRestore } from "lucide-preact";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { displayName } from "../mail/emails";
import { t as mail } from "../mail/messages";
import { withoutOverrides } from "../mail/text";
import { Button } from "../shared/Button";
import { count, dateTime, shortTime } from "../shared/format";
import { useAction } from "../shared/hooks";
import { toastError } from "../shared/overlays";
import { type Deleted, find, folderOf, type Page, type Search } from "./deleted";
import { t } from "./messages";
import { askRestore } from "./restoreDialog";

export const ROWS = 100;

function Row({
  email,
  isSelected,
  onToggle,
}: {
  email: Deleted;
  isSelected: boolean;
  onToggle: () => void;
}): JSX.Element {
  const [sender] = email.from ?? [];
  return (
    <li>
      <label class="recovery-row">
        <span class="check">
          <input type="checkbox" checked={isSelected} onChange={onToggle} />
        </span>
        <span class="recovery-lines">
          <span class="row">
            <bdi class="recovery-sender truncate" title={sender?.email}>
              {sender ? displayName(sender) : mail.noSender}
            </bdi>
            <bdi class="folder-tag truncate" title={folderOf(email)}>
              {folderOf(email)}
            </bdi>
          </span>
          <bdi class="truncate">{withoutOverrides(email.subject) || mail.noSubject}</bdi>
          <small class="muted">{t.dates(dateTime(email.deletedAt), shortTime(email.receivedAt))}</small>
        </span>
      </label>
    </li>
  );
}

interface Props {
  search: Search;
  first: Page;
  /** Called when the list is out of date. */
  onChange: () => void;
}

export function DeletedList({ search, first, onChange }: Props): JSX.Element {
  const [{ list, next }, setPage] = useState(first);
  const [selected, setSelected] = useState<ReadonlySet<Deleted>>(new Set());
  const action = useAction();
  const run = (work: () => Promise<void>): Promise<void> => action.run(() => work().catch(toastError));
  const toggle = (email: Deleted): void =>
    setSelected((old) => new Set(old.has(email) ? [...old].filter((other) => other !== email) : [...old, email]));

  async function showMore(): Promise<void> {
    const page = await find(search, ROWS, next);
    setPage({ ...page, list: [...list, ...page.list] });
  }

  /** The selection, or else every match, shown or not. */
  async function chosen(): Promise<Deleted[]> {
    if (selected.size > 0) return list.filter((email) => selected.has(email));
    return next ? [...list, ...(await find(search, Number.POSITIVE_INFINITY, next)).list] : list;
  }

  return (
    // A form, so that Enter on any checkbox restores the selection.
    <form
      class="recovery-list"
      aria-busy={action.isBusy}
      onSubmit={(event) => {
        event.preventDefault();
        void run(async () => askRestore(await chosen(), onChange));
      }}
    >
      <div class="toolbar row">
        <label class="check">
          <input
            type="checkbox"
            aria-label={t.selectShown}
            checked={selected.size === list.length}
            indeterminate={selected.size > 0 && selected.size < list.length}
            onChange={() => setSelected(new Set(selected.size > 0 ? [] : list))}
          />
        </label>
        <span class="list-total muted" role="status">
          {action.isBusy ? mail.working : `${count(list.length)}${next ? "+" : ""}`}
        </span>
        <Button
          variant={selected.size > 0 ? "primary" : undefined}
          icon={ArchiveRestore}
          aria-disabled={action.isBusy}
          type="submit"
        >
          {selected.size > 0 ? t.restoreTitle(mail.messages(selected.size)) : t.restoreAll}
        </Button>
      </div>
      <ul>
        {list.map((email) => (
          <Row key={email.id} email={email} isSelected={selected.has(email)} onToggle={() => toggle(email)} />
        ))}
      </ul>
      {next && (
        <Button aria-disabled={action.isBusy} onClick={() => run(showMore)}>
          {t.more}
        </Button>
      )}
    </form>
  );
}
