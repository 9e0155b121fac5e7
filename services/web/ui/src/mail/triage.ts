// The actions on conversations that the user's rights allow, for toolbars, rows and menus.
import { Archive, Clock, FolderInput, Inbox, Mail, MailOpen, OctagonAlert, Star, Tag, Trash2 } from "lucide-preact";
import { t as labelling } from "../labels/messages";
import type { MenuItem } from "../shared/Menu";
import { toastError } from "../shared/overlays";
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

export type Action = MenuItem & Required<Pick<MenuItem, "icon">>;
type Name = "archive" | "remove" | "read" | "unread" | "snooze" | "moveTo" | "junk" | "star" | "labels";

/** `read` is offered only if something may be unread. */
export function triage(target: Target): Record<Name, Action | false> {
  const role = target.source?.role;
  const [removes, marks] = [allows(target, "mayRemoveItems"), allows(target, "maySetSeen")];
  const hasUnread = !Array.isArray(target.threads) || loadedEmails(target).some(isUnread);
  return {
    archive: role !== "archive" &&
      canMove(target, "archive") && { label: t.archive, icon: Archive, run: () => move(target, "archive") },
    remove: removes && {
      label: role === "trash" ? t.deleteFromTrash : t.delete,
      icon: Trash2,
      run: () => remove(target),
    },
    read: marks && hasUnread && { label: t.markRead, icon: MailOpen, run: () => mark(target, "read") },
    unread: marks && { label: t.markUnread, icon: Mail, run: () => mark(target, "unread") },
    snooze: canSnooze(target) && { label: snoozing.snooze, icon: Clock, run: () => askSnooze(target) },
    moveTo: removes && {
      label: t.moveTo,
      icon: FolderInput,
      run: () => {
        moveTarget.value = target;
      },
    },
    junk: canMove(target, role === "junk" ? "inbox" : "junk") && {
      label: role === "junk" ? t.notJunk : t.junk,
      icon: role === "junk" ? Inbox : OctagonAlert,
      run: () => toggleJunk(target),
    },
    labels: allows(target, "maySetKeywords") && {
      label: labelling.edit,
      icon: Tag,
      run: () => import("../labels/dialog").then(({ askLabels }) => askLabels(target)).catch(toastError),
    },
    star: allows(target, "maySetKeywords") && {
      label: hasStars(target) ? t.removeStar : t.addStar,
      icon: Star,
      run: () => toggleStar(target),
    },
  };
}
