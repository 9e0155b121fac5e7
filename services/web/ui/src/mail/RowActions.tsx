// The buttons of the row under the mouse, and the context menu of a row.
import { signal } from "@preact/signals";
import { ExternalLink } from "lucide-preact";
import type { JSX } from "preact";
import { useEffect } from "preact/hooks";
import { IconButton } from "../shared/Button";
import { type Anchor, MenuList } from "../shared/Menu";
import { rowsTarget, selectionTarget } from "./actions";
import type { Listing, Row } from "./listing";
import { t } from "./messages";
import { triage } from "./triage";
import { listHref } from "./view";

/** They are no tab stops: the keyboard has the menu and the shortcuts. */
export function HoverActions({ row, subject }: { row: Row; subject: string }): JSX.Element {
  const { archive, remove, read, unread } = triage(rowsTarget([row]));
  return (
    <div class="hover-actions">
      {[archive, remove, read || unread].map(
        (it, at) =>
          it && (
            <IconButton
              key={at}
              icon={it.icon}
              label={it.label}
              aria-label={`${it.label}: ${subject}`}
              tabIndex={-1}
              // The second click of a double click would act on the row that has moved under the pointer.
              onClick={({ detail }) => detail === 2 || it.run()}
            />
          ),
      )}
    </div>
  );
}

const opened = signal<{ threadId: string; anchor: Anchor; link: HTMLElement | null } | undefined>(undefined);

export function openRowMenu(threadId: string, element: Element, { x, y }: { x: number; y: number }): void {
  opened.value = { threadId, anchor: { left: x, top: y, bottom: y }, link: element.querySelector("a") };
}

export function closeRowMenu(): void {
  opened.value = undefined;
}

/** On a selected row, it acts on the selection. */
export function RowMenu({ list }: { list: Listing }): JSX.Element | null {
  const menu = opened.value;
  const row = menu && list.rowAt(list.indexOf(menu.threadId) ?? -1);
  useEffect(() => (row ? closeRowMenu : undefined), [Boolean(row)]);
  if (!menu || !row) return null;
  const selection = list.isSelected(row) ? selectionTarget() : undefined;
  const { archive, remove, read, unread, snooze, moveTo, junk, star, labels } = triage(selection ?? rowsTarget([row]));
  const open = { label: t.openInTab, icon: ExternalLink, run: () => void window.open(listHref(row.threadId)) };
  return (
    <MenuList
      key={menu}
      label={t.actions}
      anchor={() => menu.anchor}
      items={[
        archive,
        remove,
        read,
        (selection || !read) && unread,
        star,
        snooze,
        moveTo,
        labels,
        junk,
        !selection && open,
      ]}
      onLeave={closeRowMenu}
      onClose={() => {
        closeRowMenu();
        menu.link?.focus({ preventScroll: true });
      }}
    />
  );
}
