import { ArchiveRestore, Check } from "lucide-preact";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { Button } from "../../shared/Button";
import { dateTime } from "../../shared/format";
import { useAction, useLoad } from "../../shared/hooks";
import { show } from "../../shared/overlays";
import { Await, Empty, Notice } from "../../shared/Status";
import { agenda, type DeletedEvent } from "../api";
import { clock, titleOf } from "../format";
import { change } from "../live";
import { userZone } from "../time";
import { t } from "./messages";

function Row({ id, title, start, deletedAt }: DeletedEvent): JSX.Element {
  const [isBack, setBack] = useState(false);
  const action = useAction();
  const recover = () => isBack || action.run(() => change("AgendaEvent/recover", { id }).then(() => setBack(true)));
  const [name, label] = [titleOf({ title }), isBack ? t.restored : t.restore];
  return (
    <div class="row deleted-event">
      <div>
        <bdi>{name}</bdi>
        <small class="muted">
          {start && `${clock(start, { dateStyle: "medium" })} · `}
          {t.deletedAt(dateTime(deletedAt))}
        </small>
        {action.error && <Notice tone="danger">{action.error}</Notice>}
      </div>
      <Button
        icon={isBack ? Check : undefined}
        aria-label={`${label}: ${name}`}
        aria-disabled={isBack}
        onClick={recover}
      >
        {label}
      </Button>
    </div>
  );
}

/** A page of deleted events, and on request the pages after it. */
function Page({ after }: { after: string | null }): JSX.Element {
  const [wantsMore, setWantsMore] = useState(false);
  return (
    <Await value={useLoad(() => agenda("AgendaEvent/deleted", { after, timeZone: userZone() }))}>
      {({ list, next }) => (
        <div class="stack">
          {list.map((event) => (
            <Row key={event.id} {...event} />
          ))}
          {list.length === 0 && !after && !next && <Empty icon={ArchiveRestore}>{t.noneDeleted}</Empty>}
          {next && (wantsMore ? <Page after={next} /> : <Button onClick={() => setWantsMore(true)}>{t.older}</Button>)}
        </div>
      )}
    </Await>
  );
}

export const showDeleted = (): void => show(t.deleted, <Page after={null} />);
