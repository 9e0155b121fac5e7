import { Plus } from "lucide-preact";
import type { JSX } from "preact";
import { Button } from "../../shared/Button";
import { request } from "../../shared/http";
import { messages } from "../../shared/i18n";
import { Menu } from "../../shared/Menu";
import { ask } from "../../shared/overlays";
import { href, navigate } from "../../shared/router";
import { isGlobal, url, usePaged } from "../api";
import { domainAlias } from "../domainAlias";
import { Filters, filters } from "../Filters";
import { Input } from "../Input";
import { text } from "../messages";
import { Page } from "../Page";
import { removal } from "../remove";
import { renaming } from "../rename";
import { PagedTable } from "../Table";
import type { Domain } from "../types";
import { OrganisationAdvice } from "../Unseparated";

export const own = messages("domainsPage", {
  add: "Add domain",
  removal: "Mail for this domain will be refused, and its DKIM keys are deleted.",
});

function add(): void {
  ask({
    title: own.add,
    body: <Input label={text.domain} name="name" />,
    submit: text.add,
    onSubmit: async (value) => {
      const name = value("name").trim();
      await request("POST", url(["domains"]), { name });
      navigate(href(["domains", name]));
    },
  });
}

export function Domains(): JSX.Element {
  const list = usePaged<Domain>(["domains"], { q: filters().q });
  const button = isGlobal() && (
    <Button variant="primary" icon={Plus} onClick={add}>
      {own.add}
    </Button>
  );
  return (
    <Page title={text.domains} actions={button} source={list}>
      {isGlobal() && <OrganisationAdvice />}
      <Filters fields={{ q: text.domain }} />
      <PagedTable
        label={text.domains}
        list={list}
        id={(row) => row.name}
        columns={[
          { title: text.domain, cell: ({ name }) => <a href={href(["domains", name])}>{name}</a> },
          { title: text.aliasOf, cell: ({ aliasOf }) => aliasOf },
          {
            title: text.actions,
            kind: "actions",
            cell: (domain) => (
              <Menu
                label={text.actionsFor(domain.name)}
                items={[
                  domainAlias(domain, list.reload),
                  isGlobal() && !domain.aliasOf && renaming("domain", domain.name),
                  isGlobal() && removal(domain.name, own.removal, url(["domains", domain.name]), list.reload),
                ]}
              />
            ),
          },
        ]}
      />
    </Page>
  );
}
