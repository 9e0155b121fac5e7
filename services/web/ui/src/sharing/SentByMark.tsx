import type { JSX } from "preact";
import { call } from "../jmap/client";
import type { GetResponse } from "../jmap/types";
import { withoutOverrides } from "../mail/text";
import { useLoad } from "../shared/hooks";
import { t } from "./messages";
import { sentBy } from "./sentBy";

async function load(id: string): Promise<string | undefined> {
  type Found = GetResponse<{ headers?: Parameters<typeof sentBy>[0] }>;
  const { list } = await call<Found>("Email/get", { ids: [id], properties: ["headers"] });
  return sentBy(list[0]?.headers ?? []);
}

/** Says which colleague sent a message under the mailbox's address. */
export function SentByMark({ emailId }: { emailId: string }): JSX.Element | null {
  const address = useLoad(() => load(emailId), emailId).data;
  return address ? <span class="sent-by truncate">{t.sentBy(withoutOverrides(address))}</span> : null;
}
