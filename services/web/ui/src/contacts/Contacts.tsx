import { Contact, Menu as MenuIcon, Search, UserPlus } from "lucide-preact";
import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import { onChangeAnywhere } from "../jmap/push";
import { IconButton } from "../shared/Button";
import { Dialog } from "../shared/Dialog";
import { Menu } from "../shared/Menu";
import { Await, Empty } from "../shared/Status";
import { isPhone } from "../shared/theme";
import { type Account, bookName, loadAccounts, refresh, useLive, writable } from "./api";
import { bookActions } from "./books";
import { bookOf, nameOf } from "./card";
import { Deleted } from "./Deleted";
import { Detail } from "./Detail";
import { type Editing, Editor } from "./Editor";
import { fileActions } from "./files";
import { groupActions } from "./groups";
import { focusList, List } from "./List";
import { t } from "./messages";
import { listHref, place } from "./place";
import { Sidebar } from "./Sidebar";
import { colleagues, contacts } from "./sources";
import "./contacts.css";

const TYPING_MS = 150;

function SearchedList({ account }: { account: Account }): JSX.Element {
  const [typed, setTyped] = useState("");
  const [text, setText] = useState("");
  useEffect(() => {
    const timer = setTimeout(() => setText(typed.trim()), TYPING_MS);
    return () => clearTimeout(timer);
  }, [typed]);
  const here = place();
  const source = here.view === "colleagues" ? colleagues(text) : contacts(account.id, here, text);
  return (
    <>
      <div class="search row">
        <Search size={16} aria-hidden />
        <input
          type="search"
          aria-label={t.search}
          placeholder={t.search}
          value={typed}
          onInput={({ currentTarget }) => setTyped(currentTarget.value)}
          onKeyDown={(event) => {
            if (event.isComposing || (event.key !== "ArrowDown" && event.key !== "Enter")) return;
            event.preventDefault();
            focusList();
          }}
        />
      </div>
      <List
        key={text}
        source={source}
        accountId={account.id}
        empty={text ? t.noMatch : here.group ? t.noMembers : t.noContacts}
      />
    </>
  );
}

function Page({ accounts }: { accounts: [Account, ...Account[]] }): JSX.Element {
  const [isDrawerOpen, setDrawerOpen] = useState(false);
  const [editing, setEditing] = useState<Editing>();
  const [here, [own]] = [place(), accounts];
  const account = accounts.find(({ id }) => id === here.account) ?? own;
  const book = account.books.find(({ id }) => id === here.book);
  const group = account.groups.find(({ id }) => id === here.group);
  const special = here.view === "colleagues" || here.view === "deleted" ? t[here.view] : undefined;
  const actions = group ? groupActions(account, group) : book ? bookActions(account, book) : fileActions(own);

  function create(): void {
    const target = writable(account).find(({ id }) => id === (group ? bookOf(group) : book?.id));
    const draft = { addressBookIds: { [(target ?? own.books[0])?.id ?? ""]: true } };
    setEditing(target ? { account, draft, group } : { account: own, draft });
  }

  return (
    <>
      {!isPhone.value && <Sidebar accounts={accounts} onCreate={create} />}
      <main class={here.card ? "panes contacts has-card" : "panes contacts"} tabIndex={-1}>
        <section class="contact-list">
          <div class="toolbar row">
            {isPhone.value && <IconButton icon={MenuIcon} label={t.books} onClick={() => setDrawerOpen(true)} />}
            <h1 class="truncate">{special ?? (group ? nameOf(group) : book ? bookName(book) : t.all)}</h1>
            {isPhone.value && <IconButton icon={UserPlus} label={t.newContact} onClick={create} />}
            {!special && <Menu label={t.listActions} items={actions} />}
          </div>
          {here.view === "deleted" ? <Deleted /> : <SearchedList key={listHref(here)} account={account} />}
        </section>
        {here.view !== "deleted" && (
          <section class="contact-detail">
            {here.card ? (
              <Detail
                key={`${account.id} ${here.card}`}
                id={here.card}
                account={account}
                own={own}
                onEdit={setEditing}
              />
            ) : (
              <Empty icon={Contact}>{t.noSelection}</Empty>
            )}
          </section>
        )}
      </main>
      {isDrawerOpen && isPhone.value && (
        <Dialog title={t.books} onClose={() => setDrawerOpen(false)}>
          <Sidebar accounts={accounts} onLeave={() => setDrawerOpen(false)} />
        </Dialog>
      )}
      {editing && <Editor {...editing} onClose={() => setEditing(undefined)} />}
    </>
  );
}

/** The sidebar and the panes of the shell. */
export function Contacts(): JSX.Element {
  const accounts = useLive(loadAccounts);
  useEffect(() => onChangeAnywhere("ContactCard", refresh), []);
  return <Await value={accounts}>{(loaded) => <Page accounts={loaded} />}</Await>;
}
