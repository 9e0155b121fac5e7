import { sharedId } from "../jmap/accounts";
import { call, inOwn, JmapError } from "../jmap/client";
import type { Mailbox, SetResponse } from "../jmap/types";
import { ownMailboxId } from "../mail/mailboxes";
import { common } from "../shared/messages";
import { toast } from "../shared/overlays";
import { t } from "./messages";

/** Opens the sharing dialog for a folder, or for the user's whole account. */
export function share(mailbox?: Mailbox): void {
  import("./ShareDialog").then(
    ({ openSharing }) => openSharing(mailbox),
    () => toast({ text: common.offline }),
  );
}

/** Copies an email of the open shared account (RFC 8621 section 4.7). */
export async function copyToInbox(id: string): Promise<void> {
  const copy = { id, mailboxIds: { [await ownMailboxId("inbox")]: true } };
  const { notCreated } = await call<SetResponse>("Email/copy", inOwn({ fromAccountId: sharedId, create: { copy } }));
  if (notCreated?.copy) throw new JmapError(notCreated.copy);
  toast({ text: t.copied });
}
