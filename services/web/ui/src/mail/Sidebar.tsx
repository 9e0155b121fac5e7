import { ArchiveRestore, FolderPlus, Pencil, Star } from "lucide-preact";
import type { JSX } from "preact";
import { compose } from "../compose";
import { OutboxFolder } from "../compose/OutboxLink";
import { sharedId } from "../jmap/accounts";
import { session } from "../jmap/client";
import { LabelLinks } from "../labels/Labels";
import { Button } from "../shared/Button";
import { AccountList } from "../sharing/Accounts";
import { Folder } from "./Folder";
import { createFolder } from "./folderDialogs";
import { mailboxes } from "./mailboxes";
import { t } from "./messages";
import { Quota } from "./Quota";
import { isRecovery, RECOVERY_HREF, STARRED, searchHref, searchText } from "./view";

/** `onLeave` closes the drawer that holds it on a phone. */
export function Sidebar({ onLeave }: { onLeave?: () => void }): JSX.Element {
  const top = mailboxes.value.filter(({ parentId }) => !parentId);
  const folders = top.map((mailbox) => <Folder key={mailbox.id} mailbox={mailbox} depth={0} onLeave={onLeave} />);
  const ownFrom = top.findLastIndex(({ role }) => role) + 1;
  const isStarred = searchText.value === STARRED;
  return (
    <nav class="sidebar" aria-label={t.folders}>
      {!onLeave && (
        <Button variant="primary" icon={Pencil} onClick={() => compose({ kind: "new" })}>
          {t.compose}
        </Button>
      )}
      <div class="folders">
        <AccountList />
        <ul>
          {folders.slice(0, ownFrom)}
          <OutboxFolder onLeave={onLeave} />
          {folders.slice(ownFrom)}
          <li class={isStarred ? "folder is-current" : "folder"}>
            <a class="row" href={searchHref(STARRED)} aria-current={isStarred ? "page" : undefined} onClick={onLeave}>
              <Star size={16} aria-hidden />
              {t.starredMail}
            </a>
          </li>
          {!sharedId && (
            <li class={isRecovery.value ? "folder is-current" : "folder"}>
              <a
                class="row"
                href={RECOVERY_HREF}
                aria-current={isRecovery.value ? "page" : undefined}
                onClick={onLeave}
              >
                <ArchiveRestore size={16} aria-hidden />
                {t.recoverShort}
              </a>
            </li>
          )}
        </ul>
        {session().mayCreateTopLevel && (
          <Button class="new-folder" variant="quiet" icon={FolderPlus} onClick={() => createFolder()}>
            {t.newFolder}
          </Button>
        )}
        <LabelLinks onLeave={onLeave} />
      </div>
      {!sharedId && <Quota />}
    </nav>
  );
}
