// Changes of the allow and block lists.
import { JmapError, set } from "../jmap/client";
import { moveOne } from "../mail/actions";
import type { Summary } from "../mail/emails";
import { withoutOverrides } from "../mail/text";
import { ask, toast } from "../shared/overlays";
import { t } from "./messages";

export interface Rule {
  id: string;
  /** An address or a domain. */
  sender: string;
  action: "allow" | "block";
}

/** Replaces the sender's rule, if there is one. */
export async function addRule(sender: string, action: Rule["action"]): Promise<void> {
  try {
    await set("SenderRule", { create: { rule: { sender, action } } });
  } catch (error) {
    const type = error instanceof JmapError && error.failure.type;
    throw type === "invalidProperties" ? new Error(t.invalid) : type === "overQuota" ? new Error(t.full) : error;
  }
}

/** The address in From. One without a local part does not count: its rule would cover a whole domain. */
export function authorOf({ from }: Summary): string | undefined {
  const address = from?.[0]?.email.trim();
  return address && address.indexOf("@") > 0 ? address : undefined;
}

export async function allow(author: string, email: Summary): Promise<void> {
  await addRule(author, "allow");
  toast({ text: t.allowed(withoutOverrides(author)) });
  await moveOne(email, "inbox");
}

export function askBlock(author: string, email: Summary): void {
  ask({
    title: t.block,
    submit: t.submit.block,
    body: <p>{t.blockQuestion(withoutOverrides(author))}</p>,
    onSubmit: () => addRule(author, "block").then(() => moveOne(email, "junk")),
  });
}
