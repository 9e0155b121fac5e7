import type { JSX } from "preact";
import { call } from "../jmap/client";
import type { Email } from "../jmap/types";
import { CONTENT_ARGUMENTS, type Content } from "../mail/content";
import type { MailFile } from "../mail/files";
import { MessageBody } from "../mail/MessageBody";
import { HeaderList } from "../mail/Recipients";
import { useLoad } from "../shared/hooks";
import { Await } from "../shared/Status";
import { t } from "./messages";

type Parsed = Content & Pick<Email, "from" | "to" | "subject">;

async function parse(blobId: string): Promise<Parsed> {
  const { parsed } = await call<{ parsed: Record<string, Parsed> | null }>("Email/parse", {
    ...CONTENT_ARGUMENTS,
    blobIds: [blobId],
    properties: [...CONTENT_ARGUMENTS.properties, "from", "to", "subject"],
  });
  if (!parsed?.[blobId]) throw new Error(t.unreadable);
  // The sender of the outer message wrote these fields.
  return { ...parsed[blobId], senderCheck: null, "header:Authentication-Results:all": [] };
}

/** An attached message, or the contents of a winmail.dat. */
export function AttachedMessage({ file: { blobId, kind } }: { file: MailFile }): JSX.Element {
  const id = kind === "tnef" ? `${blobId}-T` : blobId;
  return (
    <div class="stack">
      <Await value={useLoad(() => parse(id))}>
        {(message) => (
          <>
            {kind === "message" && <HeaderList email={message} content={message} />}
            {/* Without a sender, its remote images are never trusted. */}
            <MessageBody email={{ id, from: null, subject: message.subject }} content={message} />
          </>
        )}
      </Await>
    </div>
  );
}
