import { Archive, Clock, File, Folder, Inbox, type LucideIcon, OctagonAlert, Send, Trash2 } from "lucide-preact";
import type { Mailbox } from "../jmap/types";
import { isRole, isSnoozed } from "./mailboxes";

const ICONS = { inbox: Inbox, drafts: File, sent: Send, archive: Archive, junk: OctagonAlert, trash: Trash2 };

export const folderIcon = (mailbox: Mailbox): LucideIcon =>
  isRole(mailbox.role) ? ICONS[mailbox.role] : isSnoozed(mailbox) ? Clock : Folder;
