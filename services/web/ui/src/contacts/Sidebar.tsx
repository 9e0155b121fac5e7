import { ArchiveRestore, BookUser, Building2, Contact, type LucideIcon, Plus, UserPlus, Users } from "lucide-preact";
import type { JSX } from "preact";
import { Button } from "../shared/Button";
import { type Account, bookName } from "./api";
import { createBook } from "./books";
import { nameOf } from "./card";
import { createGroup } from "./groups";
import { t } from "./messages";
import { listHref, type Place, place } from "./place";

interface Props {
  accounts: [Account, ...Account[]];
  onCreate?: () => void;
  /** Closes the drawer that holds it on a phone. */
  onLeave?: () => void;
}

export function Sidebar({ accounts: [own, ...shared], onCreate, onLeave }: Props): JSX.Element {
  function link(Icon: LucideIcon, name: string, to: Place): JSX.Element {
    const target = listHref(to);
    const isCurrent = target === listHref(place());
    return (
      <li key={target} class={isCurrent ? "folder is-current" : "folder"}>
        <a class="row" href={target} title={name} aria-current={isCurrent ? "page" : undefined} onClick={onLeave}>
          <Icon size={16} aria-hidden />
          <bdi class="truncate">{name}</bdi>
        </a>
      </li>
    );
  }
  const books = ({ id, books }: Account): JSX.Element[] =>
    books.map((book) => link(BookUser, bookName(book), { account: id, book: book.id }));
  const groups = ({ id, groups }: Account): JSX.Element[] =>
    groups.map((group) => link(Users, nameOf(group) || t.noName, { account: id, group: group.id }));
  return (
    <nav class="sidebar contact-sidebar" aria-label={t.books}>
      {onCreate && (
        <Button variant="primary" icon={UserPlus} onClick={onCreate}>
          {t.newContact}
        </Button>
      )}
      <div class="folders">
        <ul>
          {link(Contact, t.all, {})}
          {link(Building2, t.colleagues, { view: "colleagues" })}
          {link(ArchiveRestore, t.deleted, { view: "deleted" })}
        </ul>
        <h2>{t.books}</h2>
        <ul>{books(own)}</ul>
        <Button class="new-folder" variant="quiet" icon={Plus} onClick={() => createBook(own)}>
          {t.newBook}
        </Button>
        <h2>{t.groups}</h2>
        <ul>{groups(own)}</ul>
        <Button class="new-folder" variant="quiet" icon={Plus} onClick={() => createGroup(own)}>
          {t.newGroup}
        </Button>
        {shared.map((account) => (
          <div key={account.id}>
            <h2 class="truncate" title={account.address}>
              {account.address}
            </h2>
            <ul>
              {books(account)}
              {groups(account)}
            </ul>
          </div>
        ))}
      </div>
    </nav>
  );
}
