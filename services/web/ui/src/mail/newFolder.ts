// The folder that "Move to…" creates for a typed name or path.
import { readBack, session, set } from "../jmap/client";
import type { Mailbox } from "../jmap/types";
import { may } from "../sharing/rights";
import { loadMailboxes, mailboxes, mailboxOf, nameOf } from "./mailboxes";
import { t } from "./messages";

export interface NewFolder {
  /** The deepest folder of the path that exists. */
  parent: Mailbox | undefined;
  /** The folders to create below it. */
  names: string[];
}

/** Undefined if the folder exists, or the user may not create it. */
export function planFolder(path: string): NewFolder | undefined {
  const names = path.split("/").flatMap((name) => name.trim() || []);
  let parent: Mailbox | undefined;
  while (names[0]) {
    const [name, parentId] = [names[0].toLowerCase(), parent?.id ?? null];
    const child = mailboxes.value.find(
      (it) => it.parentId === parentId && [it.name, nameOf(it)].some((own) => own.toLowerCase() === name),
    );
    if (!child) break;
    parent = child;
    names.shift();
  }
  const isAllowed = parent ? may(parent, "mayCreateChild") : session().mayCreateTopLevel;
  return isAllowed && names.length > 0 ? { parent, names } : undefined;
}

export async function createPlanned({ parent, names }: NewFolder): Promise<Mailbox> {
  let parentId = parent?.id ?? null;
  for (const name of names) {
    const { created } = await set("Mailbox", { create: { m: { name, parentId, isSubscribed: true } } });
    parentId = created?.m?.id ?? null;
  }
  await readBack(loadMailboxes);
  const folder = mailboxOf(parentId);
  if (!folder) throw new Error(t.noFolder);
  return folder;
}
