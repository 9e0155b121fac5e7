import { Pencil, Share2, Trash2, Users } from "lucide-preact";
import { call } from "../jmap/client";
import type { MenuItem } from "../shared/Menu";
import { shareCollection } from "../sharing/ShareDialog";
import { type Account, type Book, bookName, change, type Rights } from "./api";
import { fileActions } from "./files";
import { createGroup } from "./groups";
import { t } from "./messages";
import { openCard } from "./place";
import { askName, askToDelete } from "./questions";

const PRESETS = ["read", "write", "full"] as const;

const rightsOf = (access: string): Rights => ({
  mayRead: true,
  mayWrite: access !== "read",
  mayShare: access === "full",
  mayDelete: access === "full",
});

export function createBook(account: Account): void {
  askName(t.newBook, "", async (name) => {
    const { created } = await change("AddressBook", account, { create: { book: { name } } });
    openCard(undefined, { account: account.id, book: created?.book?.id });
  });
}

function share(account: Account, book: Book): void {
  const matches = (access: string, rights: Rights): boolean =>
    Object.entries(rightsOf(access)).every(([name, value]) => rights[name as keyof Rights] === value);
  shareCollection({
    name: bookName(book),
    about: t.aboutSharing,
    async load() {
      const { list } = await call<{ list: { shareWith: Record<string, Rights> | null }[] }>("AddressBook/get", {
        accountId: account.id,
        ids: [book.id],
      });
      return Object.entries(list[0]?.shareWith ?? {}).map(([id, rights]) => ({
        id,
        access: PRESETS.find((access) => matches(access, rights)) ?? "custom",
      }));
    },
    save: (id, access) =>
      change("AddressBook", account, { update: { [book.id]: { [`shareWith/${id}`]: access && rightsOf(access) } } }),
  });
}

export function bookActions(account: Account, book: Book): (MenuItem | false)[] {
  const { mayWrite, mayShare, mayDelete } = book.myRights;
  const rename = (name: string): Promise<unknown> =>
    change("AddressBook", account, { update: { [book.id]: { name } } });
  const remove = (): Promise<unknown> =>
    change("AddressBook", account, { destroy: [book.id], onDestroyRemoveContents: true });
  return [
    ...fileActions({ ...account, books: [book] }),
    mayWrite && { label: t.newGroup, icon: Users, run: () => createGroup(account, book) },
    mayShare && { label: t.share, icon: Share2, run: () => share(account, book) },
    mayShare && { label: t.rename, icon: Pencil, run: () => askName(t.rename, bookName(book), rename) },
    mayDelete && {
      label: t.delete,
      icon: Trash2,
      isDestructive: true,
      run: () => askToDelete(bookName(book), t.aboutBookDeletion, remove),
    },
  ];
}
