import { ArrowLeft, Download, Mail, Pencil, Trash2, UserPlus, Users } from "lucide-preact";
import type { JSX } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import { compose } from "../compose";
import { call, JmapError } from "../jmap/client";
import type { SetResponse } from "../jmap/types";
import { IconButton } from "../shared/Button";
import { ask, toast, toastError } from "../shared/overlays";
import { Await, Empty } from "../shared/Status";
import { type Account, change, isOwn, mayEdit, useLive } from "./api";
import { bookOf, type Card, emailOf, nameOf } from "./card";
import type { Editing } from "./Editor";
import { Facts } from "./Facts";
import { exportFile } from "./files";
import { chooseGroups, recipient } from "./groups";
import { focusList } from "./List";
import { t } from "./messages";
import { openCard } from "./place";
import { loadCard } from "./sources";

interface Props {
  account: Account;
  own: Account;
  onEdit: (editing: Editing) => void;
}

function close(): void {
  openCard(undefined);
  // On a phone, the list is hidden until the next render.
  setTimeout(focusList);
}

function Actions({ card, account, own, onEdit }: Props & { card: Card }): JSX.Element {
  const [name, isStored, isEditable] = [nameOf(card) || t.noName, Boolean(bookOf(card)), mayEdit(account, card)];

  async function adopt(): Promise<void> {
    const addressBookIds = { [own.books[0]?.id ?? ""]: true };
    if (!isStored) return onEdit({ account: own, draft: { name: card.name, emails: card.emails, addressBookIds } });
    const { notCreated } = await call<SetResponse>("ContactCard/copy", {
      fromAccountId: account.id,
      create: { copy: { id: card.id, addressBookIds } },
    });
    if (notCreated?.copy) throw new JmapError(notCreated.copy);
    toast({ text: t.adopted });
  }

  function remove(): void {
    const onSubmit = (): Promise<void> => change("ContactCard", account, { destroy: [card.id] }).then(close);
    ask({ title: t.deleteNamed(name), submit: t.delete, isDestructive: true, onSubmit });
  }

  return (
    <>
      {emailOf(card) && (
        <IconButton icon={Mail} label={t.write} onClick={() => compose({ kind: "new", to: [recipient(card)] })} />
      )}
      {isEditable && (
        <IconButton icon={Pencil} label={t.edit} onClick={() => onEdit({ account, draft: card, id: card.id })} />
      )}
      {isStored && account.groups.some((group) => mayEdit(account, group)) && (
        <IconButton icon={Users} label={t.groups} onClick={() => chooseGroups(account, card)} />
      )}
      {!(isStored && isOwn(account)) && (
        <IconButton icon={UserPlus} label={t.adopt} onClick={() => adopt().catch(toastError)} />
      )}
      {isStored && <IconButton icon={Download} label={t.export} onClick={() => exportFile(account, card.id, name)} />}
      {isEditable && <IconButton icon={Trash2} label={t.delete} onClick={remove} />}
    </>
  );
}

/** One contact or colleague. It takes the focus, and Escape returns it to the list. */
export function Detail({ id, ...props }: Props & { id: string }): JSX.Element {
  const card = useLive(() => loadCard(props.account.id, id));
  const frame = useRef<HTMLElement>(null);
  useLayoutEffect(() => frame.current?.focus(), []);
  return (
    <article ref={frame} tabIndex={-1} aria-label={t.contact} onKeyDown={({ key }) => key === "Escape" && close()}>
      <div class="toolbar row">
        <IconButton icon={ArrowLeft} label={t.back} onClick={close} />
        {card.data && <Actions card={card.data} {...props} />}
      </div>
      <Await value={card}>
        {(found) => (found ? <Facts card={found} account={props.account} /> : <Empty>{t.gone}</Empty>)}
      </Await>
    </article>
  );
}
