import type { JSX } from "preact";
import { Field } from "../../shared/Field";
import { request } from "../../shared/http";
import { messages } from "../../shared/i18n";
import { common } from "../../shared/messages";
import { ask } from "../../shared/overlays";
import { items, url } from "../api";
import { Checkbox, Input, Select } from "../Input";
import { text } from "../messages";
import { State } from "../State";
import type { Schemas } from "../types";

export const words = messages("directoryForm", {
  add: "Add directory",
  about:
    "Postino copies a domain’s accounts, aliases and groups from LDAP or Active Directory, and checks passwords there.",
  urls: "Servers",
  urlsHint: "ldaps://HOST, or ldap://HOST for StartTLS. Several are tried in order.",
  bindDn: "Bind DN",
  passwordHint: "Leave it empty to keep it, unless you change the servers, TLS or the bind DN.",
  baseDn: "Base DN",
  baseHint: "Leave it empty for the server’s default.",
  advanced: "Advanced",
  defaults: "Empty fields get their defaults.",
  schema: "Schema",
  detect: "Detect",
  ca: "CA certificates (PEM)",
  plaintext: "Send passwords without TLS",
  userFilter: "User filter",
  groupFilter: "Group filter",
  disabledFilter: "Filter for disabled users",
  idAttribute: "ID attribute",
  mailAttribute: "Address attribute",
  aliasAttribute: "Alias attribute",
  nameAttribute: "Name attribute",
  intervalSeconds: "Seconds between syncs",
  maxDisabledPercent: "Percentage of users that may vanish in one sync",
  maxFailedBinds: "Failed binds allowed per account (0: no limit)",
  lockoutWindowSeconds: "Seconds until the directory forgets failed binds (0: never)",
  lastSuccess: "Last successful sync",
  removal: "The accounts and their mail stay, but their directory passwords stop working.",
});

export type DirectoryEntry = Schemas["Directory"];

const TEXTS = [
  "userFilter",
  "groupFilter",
  "disabledFilter",
  "idAttribute",
  "mailAttribute",
  "aliasAttribute",
  "nameAttribute",
] as const;
const NUMBERS = ["intervalSeconds", "maxDisabledPercent", "maxFailedBinds", "lockoutWindowSeconds"] as const;
export const SCHEMAS = { openldap: "OpenLDAP", activeDirectory: "Active Directory" };

function fields(old?: DirectoryEntry["settings"]): JSX.Element {
  return (
    <>
      {!old && <Input label={text.domain} name="domain" />}
      <Input label={words.urls} name="urls" hint={words.urlsHint} value={old?.urls?.join(", ")} />
      <Input label={words.bindDn} name="bindDn" value={old?.bindDn} isOptional />
      <Input label={common.password} name="password" kind="password" hint={old && words.passwordHint} isOptional />
      <Input label={words.baseDn} name="baseDn" hint={words.baseHint} value={old?.baseDn} isOptional />
      <details class="how-to">
        <summary>{words.advanced}</summary>
        <div class="stack">
          <p class="muted">{words.defaults}</p>
          <Field label={words.ca}>
            {(field) => (
              <textarea {...field} name="ca" rows={3} spellcheck={false} defaultValue={old?.caCertificates} />
            )}
          </Field>
          <Checkbox label={words.plaintext} name="plaintext" isChecked={old?.plaintext} />
          <Select
            label={words.schema}
            name="schema"
            value={old?.schema ?? ""}
            options={{ "": words.detect, ...SCHEMAS }}
          />
          {TEXTS.map((name) => (
            <Input key={name} label={words[name]} name={name} value={old?.[name]} isOptional />
          ))}
          {NUMBERS.map((name) => (
            <Input
              key={name}
              label={words[name]}
              name={name}
              kind="number"
              value={old?.[name]?.toString()}
              isOptional
            />
          ))}
        </div>
      </details>
    </>
  );
}

export function editDirectory(old: DirectoryEntry | undefined, onDone: (saved: DirectoryEntry) => void): void {
  ask({
    title: old?.domain ?? words.add,
    body: fields(old?.settings),
    submit: old ? common.save : text.add,
    onSubmit: (value) => {
      const settings = {
        ...Object.fromEntries([...TEXTS, "bindDn", "baseDn"].map((name) => [name, value(name).trim()])),
        ...Object.fromEntries(NUMBERS.map((name) => [name, value(name) ? Math.ceil(Number(value(name))) : null])),
        urls: items(value("urls")),
        schema: value("schema") || null,
        caCertificates: value("ca"),
        plaintext: Boolean(value("plaintext")),
      };
      const body = { settings, bindPassword: value("password"), replace: Boolean(old) };
      return request<DirectoryEntry>("PUT", url(["directories", old?.domain ?? value("domain").trim()]), body).then(
        onDone,
      );
    },
  });
}

export function stateOf({ running, lastSync, scheduled }: DirectoryEntry): JSX.Element {
  if (running) return <State name="running" />;
  if (lastSync?.report?.error) return <State name="failed" />;
  return <State name={scheduled || lastSync ? "active" : "waiting"} />;
}
