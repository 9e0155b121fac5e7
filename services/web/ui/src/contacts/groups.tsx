import { Mail, Pencil, Trash2 } from "lucide-preact";
import { compose } from "../compose";
import { pointer } from "../jmap/client";
import type { Address } from "../jmap/types";
import type { MenuItem } from "../shared/Menu";
import { common } from "../shared/messages";
import { ask, toast, toastError } from "../shared/overlays";
import { type Account, change, mayEdit, queryCards } from "./api";
import { type Card, emailOf, memberKey, nameOf } from "./card";
import { t } from "./messages";
import { askName, askToDelete } from "./questions";

export function recipient(card: Card, email = emailOf(card)): Address {
  return { name: nameOf(card) === emailOf(card) ? null : nameOf(card), email };
}

export function createGroup(account: Account, book = account.books[0]): void {
  askName(t.newGroup, "", (full) =>
    change("ContactCard", account, {
      create: { group: { kind: "group", name: { full }, addressBookIds: { [book?.id ?? ""]: true } } },
    }),
  );
}

async function writeTo(account: Account, group: Card): Promise<void> {
  const { list, total } = await queryCards(account.id, { filter: { inGroup: group.id } }, ["name", "emails"]);
  const to = list.filter(emailOf).map((card) => recipient(card));
  if (to.length < total) toast({ text: t.leftOut(total - to.length) });
  const others = Object.keys(group.members ?? {}).filter((uri) => uri.startsWith("mailto:"));
  compose({ kind: "new", to: [...to, ...others.map((uri) => ({ name: null, email: uri.slice("mailto:".length) }))] });
}

export function groupActions(account: Account, group: Card): (MenuItem | false)[] {
  const [name, isEditable] = [nameOf(group), mayEdit(account, group)];
  const rename = (full: string): Promise<unknown> =>
    change("ContactCard", account, { update: { [group.id]: { name: { full } } } });
  const remove = (): Promise<unknown> => change("ContactCard", account, { destroy: [group.id] });
  return [
    { label: t.writeToGroup, icon: Mail, run: () => writeTo(account, group).catch(toastError) },
    isEditable && { label: t.rename, icon: Pencil, run: () => askName(t.rename, name, rename) },
    isEditable && {
      label: t.delete,
      icon: Trash2,
      isDestructive: true,
      run: () => askToDelete(name, t.aboutGroupDeletion, remove),
    },
  ];
}

/** Opens the dialog that chooses a contact's groups. */
export function chooseGroups(account: Account, card: Card): void {
  const groups = account.groups.filter((group) => mayEdit(account, group));
  ask({
    title: t.groups,
    submit: common.save,
    body: groups.map((group) => (
      <label key={group.id} class="row">
        <input type="checkbox" name={group.id} defaultChecked={Boolean(memberKey(group, card))} />
        <bdi>{nameOf(group)}</bdi>
      </label>
    )),
    onSubmit(value) {
      const update: Record<string, object> = {};
      for (const group of groups) {
        const key = memberKey(group, card);
        if (Boolean(key) !== Boolean(value(group.id)))
          update[group.id] = { [pointer("members", key ?? card.uid)]: key ? null : true };
      }
      return change("ContactCard", account, { update });
    },
  });
}
