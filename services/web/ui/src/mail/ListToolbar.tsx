import type { JSX } from "preact";
import { searchTitle } from "../labels/Labels";
import { Button } from "../shared/Button";
import { count } from "../shared/format";
import { ActionButtons } from "./ActionButtons";
import { selectionTarget } from "./actions";
import { emptyFolder } from "./folderDialogs";
import { ListOptions } from "./ListOptions";
import { listing } from "./listing";
import { nameOf } from "./mailboxes";
import { t } from "./messages";
import { currentMailbox, isDiscarded, searchText } from "./view";

export function ListToolbar(): JSX.Element {
  const [list, mailbox, target] = [listing.value, currentMailbox.value, selectionTarget()];
  const [slice, selection] = [list?.slice.value, list?.selection.value];
  const total = slice?.total ?? 0;
  const selected = selection === "all" ? total : (selection?.size ?? 0);
  const isWhole = selection === "all" || (selected >= total && !slice?.hasMore);
  const hasLoaded = Boolean(target && slice?.rows.every((row) => list?.isSelected(row)));
  return (
    <>
      <div class="toolbar row">
        <label class="check">
          <input
            type="checkbox"
            aria-label={t.selectAll}
            disabled={total === 0}
            checked={hasLoaded}
            indeterminate={Boolean(target) && !hasLoaded}
            onChange={() => (target ? list?.clearSelection() : list?.select(slice?.rows ?? [], true))}
          />
        </label>
        <h1 id="list-title" class={target ? "visually-hidden" : "truncate"}>
          {mailbox ? nameOf(mailbox) : searchText.value === undefined ? t.folders : searchTitle()}
        </h1>
        {target && <ActionButtons target={target} />}
        <span class="list-total muted" role="status">
          {target
            ? selection === "all" && slice?.hasMore
              ? ""
              : t.selected(selected)
            : total > 0 && `${count(total)}${slice?.hasMore ? "+" : ""}`}
        </span>
        {!target && mailbox && isDiscarded(mailbox) && !list?.isUnreadOnly && total > 0 && (
          <Button variant="quiet" onClick={() => emptyFolder(mailbox)}>
            {t.emptyFolder(nameOf(mailbox))}
          </Button>
        )}
        {list && !target && <ListOptions />}
      </div>
      {list && hasLoaded && (!isWhole || selection === "all") && (
        <div class="select-whole row">
          {selection === "all" && slice?.hasMore && <span>{t.allResults}</span>}
          <Button
            variant="quiet"
            onClick={() => {
              list.selection.value = selection === "all" ? new Map() : "all";
            }}
          >
            {selection === "all" ? t.selectNone : slice?.hasMore ? t.selectResults : t.selectWhole(total)}
          </Button>
        </div>
      )}
    </>
  );
}
