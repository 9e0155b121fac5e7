// The links between the user's own account and the shared ones.
import { FolderLock, User, Users } from "lucide-preact";
import type { JSX } from "preact";
import { accountHref, openShared, sharedAccounts, sharedId } from "../jmap/accounts";
import { session } from "../jmap/client";
import { mailboxes } from "../mail/mailboxes";
import { t as mail } from "../mail/messages";
import { currentMailbox } from "../mail/view";
import { count } from "../shared/format";
import { Empty } from "../shared/Status";
import { t } from "./messages";
import { may } from "./rights";
import { unreadCounts, unreadIn } from "./unread";
import "./sharing.css";

function UnreadCount({ id = session().ownId }: { id: string | undefined }): JSX.Element | null {
  const unread = id === session().accountId ? unreadIn(mailboxes.value) : unreadCounts.value[id];
  if (!unread) return null;
  return (
    <>
      <span class="folder-count" aria-hidden>
        {count(unread)}
      </span>
      <span class="visually-hidden">, {mail.unreadCount(unread)}</span>
    </>
  );
}

export function AccountList(): JSX.Element | null {
  if (sharedAccounts.value.length === 0 && !sharedId) return null;
  const links = [
    { id: undefined, href: "/", name: t.own, Icon: User },
    ...sharedAccounts.value.map((account) => ({
      id: account.id,
      href: accountHref(account),
      name: account.address,
      Icon: Users,
    })),
  ];
  return (
    <ul class="account-list" aria-label={t.accounts}>
      {links.map(({ id, href, name, Icon }) => (
        <li key={href} class="folder">
          <a class="row" href={href} title={name} aria-current={id === sharedId} draggable={false}>
            <Icon size={16} aria-hidden />
            <bdi class="truncate">{name}</bdi>
            <UnreadCount id={id} />
          </a>
        </li>
      ))}
    </ul>
  );
}

export function SharedBanner(): JSX.Element | null {
  const [account, mailbox] = [openShared.value, currentMailbox.value];
  if (!account) return null;
  const changes = ["mayAddItems", "mayRemoveItems", "maySetKeywords"] as const;
  const isReadOnly = mailbox && !changes.some((right) => may(mailbox, right));
  return (
    <div class="notice tone-info">
      {t.viewing(account.address)} {isReadOnly && t.readOnly}
    </div>
  );
}

export function Revoked(): JSX.Element {
  return (
    <main class="login">
      <Empty icon={FolderLock}>
        <h1>{t.revoked}</h1>
        <a href="/">{t.own}</a>
      </Empty>
    </main>
  );
}
