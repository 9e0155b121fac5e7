import { ArchiveRestore } from "lucide-preact";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { Button } from "../../shared/Button";
import { count, dateTime, size } from "../../shared/format";
import { useLoad } from "../../shared/hooks";
import { request } from "../../shared/http";
import { messages } from "../../shared/i18n";
import { Menu } from "../../shared/Menu";
import { ask, toast } from "../../shared/overlays";
import { Await } from "../../shared/Status";
import { allPages, may, sum, url } from "../api";
import { DAY, duration, HOUR } from "../duration";
import { Input } from "../Input";
import { text } from "../messages";
import { Table } from "../Table";
import type { Schemas } from "../types";

export const own = messages("deletedMailPage", {
  title: "Deleted mail",
  anyTime: "Any time",
  lastHour: "Last hour",
  lastDeleted: "Last deleted",
  nothing: "There is no mail to recover.",
  kept: (period: string) => `Deleted mail stays recoverable for up to ${period}, outside the quota.`,
  off: "Recovery is off, so deleted mail is not kept.",
  recover: "Recover",
  recoverFolder: "Recover with subfolders",
  selected: (messages: string) => `Messages to recover: ${messages}.`,
  into: "Into folder",
  intoHint: "Leave it empty to return each message to its folder.",
  recovered: (messages: string) => `Messages recovered: ${messages}.`,
  overQuota: (messages: string) => `Messages that exceed the quota: ${messages}. Raise it, and recover them again.`,
  purge: "Purge all",
  purging: "All of the account’s recoverable mail is erased, whenever it was deleted. This cannot be undone.",
});

interface Deleted {
  /** The account's route for deleted mail. */
  path: string[];
  /** A recovery starts at the time that the counts start at. */
  since: number;
  folders: Schemas["DeletedCount"][];
  periodMs: number;
}

/** Counts the mail that was deleted in the last `within` milliseconds; 0: at any time. */
async function load(address: string, within: number): Promise<Deleted> {
  const [path, since] = [["accounts", address, "deleted-mail"], within && Date.now() - within];
  const pages = await allPages((after) => request<Schemas["DeletedMail"]>("GET", url(path, { since, after })));
  const byName = new Map<string, Schemas["DeletedCount"]>();
  // The latest deletions come first.
  for (const part of pages.flatMap((page) => page.items)) {
    const folder = byName.get(part.mailbox) ?? { ...part, messages: 0, bytes: 0 };
    folder.messages += part.messages;
    folder.bytes += part.bytes;
    byName.set(part.mailbox, folder);
  }
  const folders = [...byName.values()].sort((a, b) => b.lastDeletedAt - a.lastDeletedAt);
  return { path, since, folders, periodMs: pages[0]?.periodMs ?? 0 };
}

/** An empty `mailbox` means all. */
function recover({ path, since, folders }: Deleted, mailbox: string, onDone: () => void): void {
  const selected = folders.filter((folder) => !mailbox || `${folder.mailbox}/`.startsWith(`${mailbox}/`));
  ask({
    title: `${own.recover}: ${mailbox || own.title}`,
    body: (
      <>
        <p>{own.selected(count(sum(selected, "messages")))}</p>
        {may() && <Input label={own.into} name="into" hint={own.intoHint} isOptional />}
      </>
    ),
    submit: own.recover,
    onSubmit: async (value) => {
      const [route, into] = [url([...path, "recover"]), value("into").trim()];
      const pages = await allPages((after) =>
        request<Schemas["Recovered"]>("POST", route, { since, mailbox, into, after }),
      ).finally(onDone);
      const [done, left] = [own.recovered(count(sum(pages, "messages"))), sum(pages, "overQuota")];
      if (left > 0) throw new Error(`${done} ${own.overQuota(count(left))}`);
      toast({ text: done });
    },
  });
}

function purge({ path }: Deleted, onDone: () => void): void {
  ask({
    title: `${own.purge}?`,
    body: own.purging,
    submit: text.purge,
    isDestructive: true,
    onSubmit: async () => {
      let more = true;
      while (more) ({ more } = await request<Schemas["Purged"]>("DELETE", url(path)));
      onDone();
    },
  });
}

/** An account's recoverable mail, counted by folder. */
export function DeletedMail({ address, onDone }: { address: string; onDone: () => void }): JSX.Element {
  const [within, setWithin] = useState(0);
  const loaded = useLoad(() => load(address, within), `${address} ${within}`);
  const shown = loaded.data;
  function reload(): void {
    loaded.reload();
    onDone();
  }
  return (
    <section class="stack" aria-label={own.title}>
      <div class="page-head">
        <h2>{own.title}</h2>
        <div class="actions">
          <select
            aria-label={text.period}
            value={within}
            onChange={(event) => setWithin(Number(event.currentTarget.value))}
          >
            <option value={0}>{own.anyTime}</option>
            <option value={HOUR}>{own.lastHour}</option>
            <option value={DAY}>{text.days(1)}</option>
            <option value={7 * DAY}>{text.days(7)}</option>
          </select>
          {shown && shown.folders.length > 0 && may("help-desk") && (
            <>
              {may() && <Button onClick={() => purge(shown, reload)}>{own.purge}</Button>}
              <Button icon={ArchiveRestore} onClick={() => recover(shown, "", reload)}>
                {own.recover}
              </Button>
            </>
          )}
        </div>
      </div>
      <Await value={loaded}>
        {(deleted) => (
          <>
            <Table
              label={own.title}
              rows={deleted.folders}
              id={(row) => row.mailbox}
              empty={own.nothing}
              columns={[
                { title: text.folder, cell: (row) => row.mailbox },
                { title: own.lastDeleted, kind: "short", cell: (row) => dateTime(row.lastDeletedAt) },
                { title: text.messages, kind: "number", cell: (row) => count(row.messages) },
                { title: text.size, kind: "number", cell: (row) => size(row.bytes) },
                {
                  title: text.actions,
                  kind: "actions",
                  least: "help-desk",
                  cell: ({ mailbox }) => (
                    <Menu
                      label={text.actionsFor(mailbox)}
                      items={[{ label: own.recoverFolder, run: () => recover(deleted, mailbox, reload) }]}
                    />
                  ),
                },
              ]}
            />
            <p class="muted">{deleted.periodMs ? own.kept(duration(deleted.periodMs)) : own.off}</p>
          </>
        )}
      </Await>
    </section>
  );
}
