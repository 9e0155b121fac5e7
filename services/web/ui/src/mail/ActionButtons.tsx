import { Archive, Clock, FolderInput, Inbox, Mail, MailOpen, OctagonAlert, Star, Trash2 } from "lucide-preact";
import type { JSX } from "preact";
import { IconButton } from "../shared/Button";
import { Menu, type MenuItem } from "../shared/Menu";
import { isPhone } from "../shared/theme";
import { askSnooze, canSnooze } from "../snooze/dialog";
import { t as snoozing } from "../snooze/messages";
import {
  allows,
  canMove,
  hasStars,
  loadedEmails,
  mark,
  move,
  remove,
  type Target,
  toggleJunk,
  toggleStar,
} from "./actions";
import { isUnread } from "./emails";
import { moveTarget } from "./MoveDialog";
import { t } from "./messages";

export function ActionButtons({ target, more = [] }: { target: Target; more?: MenuItem[] }): JSX.Element {
  const role = target.source?.role;
  const read = { label: t.markRead, icon: MailOpen, run: () => mark(target, "read") };
  const unread = { label: t.markUnread, icon: Mail, run: () => mark(target, "unread") };
  const hasUnread = target.selectedIn && (!Array.isArray(target.threads) || loadedEmails(target).some(isUnread));
  const first = hasUnread ? read : unread;
  const snooze = canSnooze(target) && { label: snoozing.snooze, icon: Clock, run: () => askSnooze(target) };
  const [removes, marks] = [allows(target, "mayRemoveItems"), allows(target, "maySetSeen")];
  const items = [
    isPhone.value && snooze,
    canMove(target, role === "junk" ? "inbox" : "junk") && {
      label: role === "junk" ? t.notJunk : t.junk,
      icon: role === "junk" ? Inbox : OctagonAlert,
      run: () => toggleJunk(target),
    },
    allows(target, "maySetKeywords") && {
      label: hasStars(target) ? t.removeStar : t.addStar,
      icon: Star,
      run: () => toggleStar(target),
    },
    marks && hasUnread && unread,
    ...more,
  ];
  return (
    <div class="action-buttons">
      {role !== "archive" && canMove(target, "archive") && (
        <IconButton icon={Archive} label={t.archive} onClick={() => move(target, "archive")} />
      )}
      {removes && (
        <IconButton
          icon={Trash2}
          label={role === "trash" ? t.deleteFromTrash : t.delete}
          onClick={() => remove(target)}
        />
      )}
      {marks && <IconButton icon={first.icon} label={first.label} onClick={first.run} />}
      {snooze && !isPhone.value && <IconButton icon={Clock} label={snooze.label} onClick={snooze.run} />}
      {removes && (
        <IconButton
          icon={FolderInput}
          label={t.moveTo}
          onClick={() => {
            moveTarget.value = target;
          }}
        />
      )}
      {items.some(Boolean) && <Menu label={t.more} items={items} />}{" "}
    </div>
  );
}
