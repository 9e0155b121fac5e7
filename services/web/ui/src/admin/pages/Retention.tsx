import { Plus } from "lucide-preact";
import type { JSX } from "preact";
import { Button } from "../../shared/Button";
import { Field } from "../../shared/Field";
import { count, dateTime, size } from "../../shared/format";
import { useLoad } from "../../shared/hooks";
import { request } from "../../shared/http";
import { messages } from "../../shared/i18n";
import { Menu } from "../../shared/Menu";
import { ask } from "../../shared/overlays";
import { Await, Notice } from "../../shared/Status";
import { allPages, may, sum, url, useGet } from "../api";
import { DAY, duration } from "../duration";
import { Input } from "../Input";
import { text } from "../messages";
import { removal } from "../remove";
import { Table } from "../Table";
import type { Page, Schemas } from "../types";

export const own = messages("retentionPage", {
  title: "Retention rules",
  noRules: "This domain has no rules, so mail stays until its users delete it.",
  add: "Add rule",
  age: "Delete after",
  days: "Days in the folder",
  daysHint: "Older mail is deleted in every account of the domain.",
  preview: "Preview",
  rule: (folder: string, age: string) => `${folder}: delete after ${age}`,
  nothing: "This rule would delete nothing now.",
  expired: (messages: string, bytes: string) => `Messages that this rule would delete now: ${messages} (${bytes}).`,
  others: (accounts: string) => `Other accounts: ${accounts}.`,
  save: "Save the rule",
  removal: "Mail stays in this folder until its users delete it.",
});

export const folders = messages<Record<string, string>>("retentionFolders", {
  trash: "Trash",
  junk: "Junk",
  drafts: "Drafts",
  sent: "Sent",
  archive: "Archive",
  inbox: "Inbox",
});
const folder = (role: string): string => folders[role] ?? role;

/** The accounts that a preview names. */
const SHOWN = 8;

type Rule = Pick<Schemas["RetentionRule"], "role" | "ageMs">;

function Preview({ domain, rule }: { domain: string; rule: Rule }): JSX.Element {
  const expired = useLoad(async () => {
    const path = ["domains", domain, "retention-preview"];
    const query = { role: rule.role, ageMs: String(rule.ageMs) };
    const pages = await allPages((after) =>
      request<Page<Schemas["ExpiredMail"]>>("GET", url(path, { ...query, after })),
    );
    return pages.flatMap((page) => page.items).sort((a, b) => b.messages - a.messages);
  });
  return (
    <Await value={expired}>
      {(rows) => (
        <>
          {rows.length > 0 && (
            <Notice tone="warning">{own.expired(count(sum(rows, "messages")), size(sum(rows, "bytes")))}</Notice>
          )}
          <Table
            label={own.preview}
            rows={rows.slice(0, SHOWN)}
            empty={own.nothing}
            columns={[
              { title: text.address, cell: (row) => row.address },
              { title: text.messages, kind: "number", cell: (row) => count(row.messages) },
            ]}
          />
          {rows.length > SHOWN && <p class="muted">{own.others(count(rows.length - SHOWN))}</p>}
        </>
      )}
    </Await>
  );
}

function confirm(domain: string, rule: Rule, onDone: () => void): void {
  const { role, ageMs } = rule;
  ask({
    title: own.rule(folder(role), duration(ageMs)),
    body: <Preview domain={domain} rule={rule} />,
    submit: own.save,
    isDestructive: true,
    onSubmit: () => request("PUT", url(["domains", domain, "retention", role]), { ageMs }).then(onDone),
  });
}

/** Asks for a rule for one of `roles`, and shows its dry run before it is saved. */
function edit(domain: string, roles: string[], ageMs: number, onDone: () => void): void {
  ask({
    title: `${own.title}: ${domain}`,
    body: (
      <>
        <Field label={text.folder}>
          {(field) => (
            <select {...field} name="role">
              {roles.map((role) => (
                <option key={role} value={role}>
                  {folder(role)}
                </option>
              ))}
            </select>
          )}
        </Field>
        <Input label={own.days} name="days" kind="number" hint={own.daysHint} value={String(ageMs / DAY)} />
      </>
    ),
    submit: own.preview,
    onSubmit: async (value) =>
      confirm(domain, { role: value("role"), ageMs: Math.round(Number(value("days")) * DAY) }, onDone),
  });
}

export function Retention({ domain }: { domain: string }): JSX.Element {
  const path = ["domains", domain, "retention"];
  const rules = useGet<Page<Schemas["RetentionRule"]>>(path);
  const free = Object.keys(folders).filter((role) => rules.data?.items.every((rule) => rule.role !== role));
  return (
    <section class="stack" aria-label={own.title}>
      <div class="page-head">
        <h2>{own.title}</h2>
        {free.length > 0 && may() && (
          <Button icon={Plus} onClick={() => edit(domain, free, 30 * DAY, rules.reload)}>
            {own.add}
          </Button>
        )}
      </div>
      <Await value={rules}>
        {({ items }) => (
          <Table
            label={own.title}
            rows={items}
            id={(row) => row.role}
            empty={own.noRules}
            columns={[
              { title: text.folder, cell: (row) => folder(row.role) },
              { title: own.age, cell: (row) => duration(row.ageMs) },
              { title: text.since, kind: "short", cell: (row) => dateTime(row.since) },
              {
                title: text.actions,
                kind: "actions",
                cell: ({ role, ageMs }) => (
                  <Menu
                    label={text.actionsFor(folder(role))}
                    items={[
                      { label: text.edit, run: () => edit(domain, [role], ageMs, rules.reload) },
                      removal(
                        `“${own.rule(folder(role), duration(ageMs))}”`,
                        own.removal,
                        url([...path, role]),
                        rules.reload,
                      ),
                    ]}
                  />
                ),
              },
            ]}
          />
        )}
      </Await>
    </section>
  );
}
