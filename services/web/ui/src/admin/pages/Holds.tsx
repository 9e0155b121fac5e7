import { Plus } from "lucide-preact";
import type { JSX } from "preact";
import { Button } from "../../shared/Button";
import { dateTime } from "../../shared/format";
import { request } from "../../shared/http";
import { messages } from "../../shared/i18n";
import { Menu } from "../../shared/Menu";
import { common } from "../../shared/messages";
import { ask } from "../../shared/overlays";
import { href } from "../../shared/router";
import { url, usePaged } from "../api";
import { Filters, filters } from "../Filters";
import { Input } from "../Input";
import { text } from "../messages";
import { Page } from "../Page";
import { PagedTable } from "../Table";
import type { Account, Schemas } from "../types";

export const own = messages("holdsPage", {
  about:
    "A hold keeps all mail that an account receives, sends or deletes, and prevents the account’s removal. The user is not told.",
  add: "Add hold",
  exists: "This account is on hold already. Edit its reason instead.",
  contains: "Address or reason",
  reason: "Reason",
  lift: "Lift the hold",
  lifting: "Kept mail beyond the recovery period or its size limit is erased. This cannot be undone.",
});

type Hold = Schemas["Hold"];

function edit(old: Hold | undefined, onDone: () => void): void {
  ask({
    title: old?.address ?? own.add,
    body: (
      <>
        {!old && <Input label={common.address} name="address" />}
        <Input label={own.reason} name="reason" value={old?.reason} />
      </>
    ),
    submit: old ? common.save : text.add,
    onSubmit: async (value) => {
      const address = old?.address ?? value("address").trim();
      // The PUT would replace its reason.
      if (!old && (await request<Account>("GET", url(["accounts", address]))).held) throw new Error(own.exists);
      await request("PUT", url(["holds", address]), { reason: value("reason").trim() });
      onDone();
    },
  });
}

function lift({ address }: Hold, onDone: () => void): void {
  ask({
    title: `${own.lift}: ${address}`,
    body: own.lifting,
    submit: own.lift,
    isDestructive: true,
    onSubmit: () => request("DELETE", url(["holds", address])).then(onDone),
  });
}

export function Holds(): JSX.Element {
  const list = usePaged<Hold>(["holds"], { q: filters().q });
  const button = (
    <Button variant="primary" icon={Plus} onClick={() => edit(undefined, list.reload)}>
      {own.add}
    </Button>
  );
  return (
    <Page title={text.holds} actions={button} source={list}>
      <p class="muted">{own.about}</p>
      <Filters fields={{ q: own.contains }} />
      <PagedTable
        label={text.holds}
        list={list}
        id={(row) => row.address}
        columns={[
          { title: text.address, cell: ({ address }) => <a href={href(["accounts", address])}>{address}</a> },
          { title: own.reason, cell: (row) => row.reason },
          { title: text.since, kind: "short", cell: (row) => dateTime(row.since) },
          {
            title: text.actions,
            kind: "actions",
            cell: (row) => (
              <Menu
                label={text.actionsFor(row.address)}
                items={[
                  { label: text.edit, run: () => edit(row, list.reload) },
                  { label: own.lift, isDestructive: true, run: () => lift(row, list.reload) },
                ]}
              />
            ),
          },
        ]}
      />
    </Page>
  );
}
