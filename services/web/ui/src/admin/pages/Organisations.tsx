import { Plus } from "lucide-preact";
import type { JSX } from "preact";
import { Button } from "../../shared/Button";
import { request } from "../../shared/http";
import { messages } from "../../shared/i18n";
import { Menu } from "../../shared/Menu";
import { common } from "../../shared/messages";
import { ask } from "../../shared/overlays";
import { Await } from "../../shared/Status";
import { items, url, useGet, usePaged } from "../api";
import { Input, Select } from "../Input";
import { text } from "../messages";
import { Page } from "../Page";
import { removal } from "../remove";
import { PagedTable, Table } from "../Table";
import type { Schemas } from "../types";
import { Unseparated } from "../Unseparated";

export const own = messages("organisationsPage", {
  about:
    "Only mail crosses from an organisation to the domains outside it. Its own domains share one address book, busy times and rooms.",
  add: "Add organisation",
  addDomains: "Add domains",
  domainsHint: "Separated by commas. Their shares with other domains are suspended at once.",
  takeOut: "Take a domain out",
  empty: "There are no organisations, so all domains can share with each other.",
  removal: "Its domains can then share with all domains that are in no organisation.",
  crossings: "Crossings",
  noCrossings: "No share, group member or alias crosses a boundary.",
  kind: "Kind",
  from: "From",
  to: "To",
  alias: "Alias",
  member: "Group member",
  share: "Share",
  allowed: "Allowed",
  mailOnly: "Mail only",
  end: "End",
  ending: (from: string, to: string) => `${to} loses what it has from ${from}.`,
});

type Organisation = Schemas["Organisation"];
type Crossing = Schemas["Crossing"];

function addDomains(name: string | undefined, onDone: () => void): void {
  ask({
    title: name ? `${own.addDomains}: ${name}` : own.add,
    body: (
      <>
        {!name && <Input label={text.name} name="name" />}
        <Input label={text.domains} name="domains" hint={own.domainsHint} />
      </>
    ),
    submit: text.add,
    onSubmit: (value) => {
      const body = { domains: items(value("domains")) };
      return request("POST", url(["organisations", name ?? value("name").trim()]), body).then(onDone);
    },
  });
}

function takeOut({ name, domains }: Organisation, onDone: () => void): void {
  ask({
    title: `${own.takeOut}: ${name}`,
    body: <Select label={text.domain} name="domain" options={Object.fromEntries(domains.map((it) => [it, it]))} />,
    submit: common.save,
    isDestructive: true,
    onSubmit: (value) => request("DELETE", url(["organisations", name, value("domain")])).then(onDone),
  });
}

function end({ kind, from, to }: Crossing, onDone: () => void): void {
  const send = (): Promise<unknown> =>
    kind === "share"
      ? request("DELETE", url(["shares", from, to]))
      : request("PATCH", url([kind === "alias" ? "aliases" : "groups", from]), { remove: [to] });
  ask({
    title: `${own.end}: ${from}`,
    body: own.ending(from, to),
    submit: own.end,
    isDestructive: true,
    onSubmit: () => send().then(onDone),
  });
}

function stateOf({ kind, suspended }: Crossing): string {
  if (suspended) return text.suspended;
  return kind === "share" ? own.allowed : own.mailOnly;
}

export function Organisations(): JSX.Element {
  const all = useGet<Schemas["Organisations"]>(["organisations"]);
  const crossings = usePaged<Crossing>(["crossings"]);
  function reload(): void {
    all.reload();
    crossings.reload();
  }
  const actions = (row: Organisation): JSX.Element => (
    <Menu
      label={text.actionsFor(row.name)}
      items={[
        { label: own.addDomains, run: () => addDomains(row.name, reload) },
        { label: own.takeOut, run: () => takeOut(row, reload) },
        removal(row.name, own.removal, url(["organisations", row.name]), reload),
      ]}
    />
  );
  const button = (
    <Button variant="primary" icon={Plus} onClick={() => addDomains(undefined, reload)}>
      {own.add}
    </Button>
  );
  return (
    <Page title={text.organisations} actions={button} source={all}>
      <p class="muted">{own.about}</p>
      <Unseparated domains={all.data?.unseparated} />
      <Await value={all}>
        {(listed) => (
          <Table
            label={text.organisations}
            rows={listed.items}
            id={(row) => row.name}
            empty={own.empty}
            columns={[
              { title: text.name, cell: (row) => row.name },
              { title: text.domains, cell: (row) => row.domains.join(", ") },
              { title: text.actions, kind: "actions", cell: actions },
            ]}
          />
        )}
      </Await>
      <h2>{own.crossings}</h2>
      <PagedTable
        label={own.crossings}
        list={crossings}
        id={({ kind, from, to }) => JSON.stringify([kind, from, to])}
        empty={own.noCrossings}
        columns={[
          { title: own.kind, cell: (row) => own[row.kind as "alias" | "member" | "share"] },
          { title: own.from, cell: (row) => row.from },
          { title: own.to, cell: (row) => row.to },
          { title: text.state, cell: stateOf },
          {
            title: text.actions,
            kind: "actions",
            cell: (row) => (
              <Menu
                label={text.actionsFor(`${row.from}: ${row.to}`)}
                items={[{ label: own.end, isDestructive: true, run: () => end(row, reload) }]}
              />
            ),
          },
        ]}
      />
    </Page>
  );
}
