import { ArchiveRestore } from "lucide-preact";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { call, JmapError } from "../jmap/client";
import type { Failure } from "../jmap/types";
import { Avatar } from "../mail/Avatar";
import { Button } from "../shared/Button";
import { dateTime } from "../shared/format";
import { toast, toastError } from "../shared/overlays";
import { Await, Empty } from "../shared/Status";
import { refresh, useLive } from "./api";
import { t } from "./messages";

interface Page {
  list: { id: string; name: string; email: string | null; deletedAt: string }[];
  next: string | null;
}

async function restore(id: string): Promise<void> {
  const { notRestored } = await call<{ notRestored: Record<string, Failure> }>("DeletedContact/restore", {
    ids: [id],
  }).finally(refresh);
  if (notRestored[id]) throw new JmapError(notRestored[id]);
  toast({ text: t.restored });
  document.querySelector("main")?.focus();
}

/** The deleted contacts that can be restored, a page at a time. */
export function Deleted(): JSX.Element {
  const [cursors, setCursors] = useState<string[]>([]);
  const after = cursors.at(-1);
  const page = useLive(() => call<Page>("DeletedContact/list", { after }), after);
  return (
    <Await value={page}>
      {({ list, next }) => (
        <>
          <div class="contact-rows">
            {!list.length && <Empty icon={ArchiveRestore}>{t.noDeleted}</Empty>}
            {list.map(({ id, name, email, deletedAt }) => (
              <div key={id} class="contact-row row">
                <Avatar address={{ name, email: email ?? "" }} />
                <div class="truncate" id={`deleted-${id}`}>
                  <bdi class="truncate">{name || t.noName}</bdi>
                  <bdi class="truncate muted">{[dateTime(deletedAt), email].filter(Boolean).join(" · ")}</bdi>
                </div>
                <Button aria-describedby={`deleted-${id}`} onClick={() => restore(id).catch(toastError)}>
                  {t.restore}
                </Button>
              </div>
            ))}
          </div>
          {(after || next) && (
            <div class="contact-total actions">
              {after && <Button onClick={() => setCursors(cursors.slice(0, -1))}>{t.newer}</Button>}
              {next && <Button onClick={() => setCursors([...cursors, next])}>{t.older}</Button>}
            </div>
          )}
        </>
      )}
    </Await>
  );
}
