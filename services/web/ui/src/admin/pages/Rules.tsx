import { Plus } from "lucide-preact";
import type { JSX } from "preact";
import { Button } from "../../shared/Button";
import { useLoad } from "../../shared/hooks";
import { request } from "../../shared/http";
import { messages } from "../../shared/i18n";
import { Menu } from "../../shared/Menu";
import { toastError } from "../../shared/overlays";
import { href, navigate } from "../../shared/router";
import { Await, Badge } from "../../shared/Status";
import { allPages, isGlobal, url, useGet } from "../api";
import { filters } from "../Filters";
import { Select } from "../Input";
import { text } from "../messages";
import { Page } from "../Page";
import { removal } from "../remove";
import { State } from "../State";
import { Table } from "../Table";
import type { Domain, Page as Listing, Schemas } from "../types";
import { editRule, own as form } from "./ruleForm";
import { ACTIONS, CONDITIONS, isSet, labels, type Part, partsOf, partText } from "./ruleParts";

export const own = messages("rulesPage", {
  about: "Rules apply in this order: the global ones, then those of each domain that sends or receives the message.",
  scope: "Scope",
  global: "Global: all domains",
  position: "Position",
  allMail: "All mail",
  effect: "Effect",
  empty: "This scope has no rules.",
  up: "Move up",
  down: "Move down",
  enable: "Enable",
  disable: "Disable",
  removal: "The rule no longer applies to new mail.",
  emptyList: (part: string) => `${part}: empty, so the rule matches no mail`,
  gone: (address: string) => `Removed: ${address}`,
});

type Rule = Schemas["MailRule"] & { position: number };

function lines({ settings, empty = [] }: Rule, all: Part[]): JSX.Element[] | undefined {
  const parts = all.filter((part) => isSet(settings, part) || empty.includes(part));
  const line = (part: Part): string => (empty.includes(part) ? own.emptyList(labels[part]) : partText(settings, part));
  return parts.length ? parts.map((part) => <div key={part}>{line(part)}</div>) : undefined;
}

function stateOf({ disabled, gone }: Rule): JSX.Element {
  return (
    <>
      <State name={disabled ? "disabled" : "active"} />
      {gone.map((address) => (
        <div key={address}>
          <Badge tone="danger">{own.gone(address)}</Badge>
        </div>
      ))}
    </>
  );
}

function Scope({ domain, scopes }: { domain: string; scopes: Record<string, string> }): JSX.Element {
  const rules = useGet<Listing<Schemas["MailRule"]>>(["rules"], { domain });
  function actions(rule: Rule): JSX.Element {
    const { name, position, disabled } = rule;
    const path = url(["rules", name], { domain });
    const change = (body: Schemas["MailRuleChange"]) => (): void =>
      void request("PATCH", path, body).then(rules.reload, toastError);
    return (
      <Menu
        label={text.actionsFor(name)}
        items={[
          { label: text.edit, run: () => editRule(domain, rule, rules.reload) },
          position > 1 && { label: own.up, run: change({ position: position - 1 }) },
          position !== rules.data?.items.length && { label: own.down, run: change({ position: position + 1 }) },
          { label: disabled ? own.enable : own.disable, run: change({ disabled: !disabled }) },
          removal(name, own.removal, path, rules.reload),
        ]}
      />
    );
  }
  const button = (
    <Button variant="primary" icon={Plus} onClick={() => editRule(domain, undefined, rules.reload)}>
      {form.add}
    </Button>
  );
  return (
    <Page title={text.rules} actions={button} source={rules}>
      <p class="muted">{own.about}</p>
      <div class="filters">
        <Select
          label={own.scope}
          name="domain"
          value={domain}
          options={scopes}
          onChange={(it) => navigate(href(["rules"], { domain: it }), { replace: true })}
        />
      </div>
      <Await value={rules}>
        {({ items }) => (
          <Table
            label={text.rules}
            rows={items.map((rule, index) => ({ ...rule, position: index + 1 }))}
            id={(row) => row.name}
            empty={own.empty}
            columns={[
              { title: own.position, kind: "short", cell: (row) => row.position },
              { title: text.name, cell: (row) => row.name },
              { title: form.conditions, cell: (row) => lines(row, partsOf(CONDITIONS)) ?? own.allMail },
              { title: own.effect, cell: (row) => lines(row, partsOf(ACTIONS)) },
              { title: text.state, cell: stateOf },
              { title: text.actions, kind: "actions", cell: actions },
            ]}
          />
        )}
      </Await>
    </Page>
  );
}

export function Rules(): JSX.Element {
  const domains = useLoad(async () => {
    const pages = await allPages((after) => request<Listing<Domain>>("GET", url(["domains"], { after, limit: 200 })));
    return pages.flatMap((page) => page.items.filter((it) => !it.aliasOf).map((it) => it.name));
  });
  const wanted = filters().domain;
  return (
    <Await value={domains}>
      {(names) => {
        const scopes = { ...(isGlobal() && { "": own.global }), ...Object.fromEntries(names.map((it) => [it, it])) };
        const first = isGlobal() ? "" : (names[0] ?? "");
        return <Scope domain={names.find((it) => it === wanted) ?? first} scopes={scopes} />;
      }}
    </Await>
  );
}
