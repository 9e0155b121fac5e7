import { Plus } from "lucide-preact";
import type { JSX } from "preact";
import { Button } from "../../shared/Button";
import { count } from "../../shared/format";
import { request } from "../../shared/http";
import { Menu } from "../../shared/Menu";
import { ask } from "../../shared/overlays";
import { href, navigate } from "../../shared/router";
import { Await } from "../../shared/Status";
import { items, may, url, useGet, usePaged } from "../api";
import { Facts } from "../Figures";
import { Filters, filters } from "../Filters";
import { Input } from "../Input";
import { text } from "../messages";
import { Page } from "../Page";
import { PagedTable } from "../Table";
import type { Schemas } from "../types";
import { GroupActions, type GroupEntry, own, sendersText } from "./groupForm";
import { OwnerShares } from "./Shares";

type Member = Schemas["Member"];

function Members({ address, onDone }: { address: string; onDone: () => void }): JSX.Element {
  const list = usePaged<Member>(["groups", address, "members"], { q: filters().q });
  async function change(body: Schemas["GroupChange"]): Promise<void> {
    await request("PATCH", url(["groups", address]), body);
    list.reload();
    onDone();
  }
  const add = (): void =>
    ask({
      title: own.addMembers,
      body: <Input label={own.members} name="members" hint={own.membersHint} />,
      submit: text.add,
      onSubmit: (value) => change({ add: items(value("members")) }),
    });
  const remove = (member: Member): void =>
    ask({
      title: text.removeNamed(member.address),
      body: own.leaving,
      submit: text.remove,
      isDestructive: true,
      onSubmit: () => change({ remove: [member.address] }),
    });
  return (
    <>
      <div class="page-head">
        <h2>{own.members}</h2>
        {may() && (
          <Button icon={Plus} onClick={add}>
            {own.addMembers}
          </Button>
        )}
      </div>
      <Filters fields={{ q: text.addressOrName }} />
      <PagedTable
        label={own.members}
        list={list}
        id={(row) => row.address}
        columns={[
          {
            title: text.address,
            cell: (row) =>
              row.kind === "outside" ? row.address : <a href={href([`${row.kind}s`, row.address])}>{row.address}</a>,
          },
          { title: text.name, cell: (row) => row.name },
          {
            title: own.kind,
            cell: ({ kind, unconfirmed }) =>
              unconfirmed ? own.unconfirmed : ({ account: own.account, group: own.group }[kind] ?? own.outside),
          },
          {
            title: text.actions,
            kind: "actions",
            cell: (row) => (
              <Menu
                label={text.actionsFor(row.address)}
                items={[{ label: text.remove, isDestructive: true, run: () => remove(row) }]}
              />
            ),
          },
        ]}
      />
    </>
  );
}

export function Group({ address }: { address: string }): JSX.Element {
  const loaded = useGet<GroupEntry>(["groups", address]);
  const actions = loaded.data && (
    <GroupActions group={loaded.data} onDone={loaded.reload} onRemoved={() => navigate(href(["groups"]))} />
  );
  return (
    <Page title={address} actions={actions} source={loaded}>
      <Await value={loaded}>
        {(group) => (
          <>
            <div class="card account-facts">
              <Facts
                facts={[
                  [text.displayName, group.name],
                  [own.senders, sendersText(group)],
                  [own.members, count(group.members)],
                ]}
              />
            </div>
            <OwnerShares owner={address} isGroup />
            <Members address={address} onDone={loaded.reload} />
          </>
        )}
      </Await>
    </Page>
  );
}
