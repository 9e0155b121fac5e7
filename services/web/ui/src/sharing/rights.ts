// Which actions the page offers in a shared account. The server enforces the rights.

import { sharedId } from "../jmap/accounts";
import { session } from "../jmap/client";
import type { Mailbox, Right } from "../jmap/types";
import { type Filed, mailboxesOf } from "../mail/emails";
import { findRole, type Role } from "../mail/mailboxes";

export const may = (mailbox: Mailbox | undefined, right: Right): boolean =>
  !sharedId || Boolean(mailbox?.myRights[right]);

/** An email needs the right in each of its mailboxes (RFC 8621 section 2). */
export const mayChange = (email: Filed, right: Right): boolean =>
  mailboxesOf(email).every((mailbox) => may(mailbox, right));

export function mayAddTo(to: Mailbox | Role): boolean {
  const mailbox = typeof to === "string" ? findRole(to) : to;
  // The archive is created on first use.
  return may(mailbox, "mayAddItems") || (!mailbox && to === "archive" && session().mayCreateTopLevel);
}
