import { Plus } from "lucide-preact";
import type { JSX } from "preact";
import { Button } from "../../shared/Button";
import { count } from "../../shared/format";
import { href } from "../../shared/router";
import { usePaged } from "../api";
import { Filters, filters } from "../Filters";
import { text } from "../messages";
import { Page } from "../Page";
import { PagedTable } from "../Table";
import { addGroup, GroupActions, type GroupEntry, own, sendersText } from "./groupForm";

export function Groups(): JSX.Element {
  const list = usePaged<GroupEntry>(["groups"], { q: filters().q });
  const button = (
    <Button variant="primary" icon={Plus} onClick={addGroup}>
      {own.add}
    </Button>
  );
  return (
    <Page title={text.groups} actions={button} source={list}>
      <Filters fields={{ q: text.addressOrName }} />
      <PagedTable
        label={text.groups}
        list={list}
        id={(row) => row.address}
        columns={[
          { title: text.address, cell: ({ address }) => <a href={href(["groups", address])}>{address}</a> },
          { title: text.name, cell: (row) => row.name },
          { title: own.senders, cell: sendersText },
          { title: own.members, kind: "number", cell: (row) => count(row.members) },
          { title: text.actions, kind: "actions", cell: (row) => <GroupActions group={row} onDone={list.reload} /> },
        ]}
      />
    </Page>
  );
}
