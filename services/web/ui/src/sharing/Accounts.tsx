// The links between the user's own account and the shared ones.
import { FolderLock, User, Users } from "lucide-preact";
import type { JSX } from "preact";
import { accountHref, openShared, sharedAccounts, sharedId } from "../jmap/accounts";
import { currentMailbox } from "../mail/view";
import { Empty } from "../shared/Status";
import { t } from "./messages";
import { may } from "./rights";
import "./sharing.css";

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
