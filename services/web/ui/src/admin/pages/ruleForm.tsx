import { X } from "lucide-preact";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { IconButton } from "../../shared/Button";
import { Field } from "../../shared/Field";
import { request } from "../../shared/http";
import { messages } from "../../shared/i18n";
import { common } from "../../shared/messages";
import { ask, toast } from "../../shared/overlays";
import { url } from "../api";
import { Checkbox, Input, Select } from "../Input";
import { text } from "../messages";
import type { Schemas } from "../types";
import {
  ACTIONS,
  CONDITIONS,
  DIRECTIONS,
  isSet,
  KINDS,
  labels,
  MIB,
  type Part,
  partsOf,
  type Settings,
  words,
} from "./ruleParts";

export const own = messages("ruleForm", {
  add: "Add rule",
  preset: "Start from",
  conditions: "Conditions",
  actions: "Actions",
  addCondition: "Add a condition",
  addAction: "Add an action",
  drop: (part: string) => `Remove: ${part}`,
  addresses: "Addresses, domains or patterns with *, separated by commas.",
  principals: "Hosted accounts or groups, separated by commas.",
  fields: "One on each line, as “Name: text”.",
  attachments: "Extensions or patterns with *, separated by commas.",
  fieldNames: "Names of header fields, separated by commas.",
  sender: "The new envelope sender and From address of a hosted sender’s own mail.",
  reason: "The reason, which the sender reads.",
  days: "Days until the message is deleted.",
  placeholders: "{name} and {address} stand for the sender’s.",
  stopsAll: "No condition limits this rule, so it stops all mail in its directions.",
  empty: "An empty rule",
  journal: "Journal to an archive",
  footer: "A footer",
  external: "Tag outside senders",
  "no-programs": "Block attachment types",
  "no-forwarding": "Forbid forwarding outside",
  "internal-only": "Limit a group to internal mail",
});

/** The examples of the manual, by their names. An empty item is for the administrator to fill in. */
const PRESETS = {
  empty: {},
  journal: { copy: [""] },
  footer: { directions: ["outgoing"], footer: "{name} <{address}>" },
  external: { directions: ["incoming"], tag: "[External]" },
  "no-programs": { attachments: ["exe", "com", "scr", "bat", "cmd", "js", "vbs", "msi", "lnk"], reject: "" },
  "no-forwarding": { directions: ["outgoing"], forwarded: true, reject: "" },
  "internal-only": { directions: ["incoming", "outgoing"], members: [""], reject: "" },
} satisfies Record<string, Settings>;
type Preset = keyof typeof PRESETS;

function hint(part: Part): string | undefined {
  if (/senders|recipients/i.test(part)) return own.addresses;
  if (/members/i.test(part)) return own.principals;
  if (KINDS[part] === "lines") return own.fields;
  if (KINDS[part] === "area") return own.placeholders;
  const others: Partial<Record<Part, string>> = {
    attachments: own.attachments,
    reject: own.reason,
    removeHeaders: own.fieldNames,
    setSender: own.sender,
  };
  return others[part];
}

function Control({ part, settings }: { part: Part; settings: Settings }): JSX.Element {
  const value = settings[part];
  const shared = { label: labels[part], name: part, hint: hint(part) };
  const joined = (separator: string): string => (Array.isArray(value) ? value.join(separator) : String(value ?? ""));
  switch (KINDS[part]) {
    case "directions":
      return (
        <fieldset class="row rule-directions" aria-label={labels[part]}>
          {DIRECTIONS.map((it) => (
            <Checkbox key={it} label={words[it]} name={it} isChecked={settings.directions?.includes(it)} />
          ))}
        </fieldset>
      );
    case "choice":
      return <Select {...shared} value={value === false ? "no" : "yes"} options={{ yes: words.yes, no: words.no }} />;
    case "size":
      return <Input {...shared} kind="number" hint="MiB" value={value ? String(Number(value) / MIB) : ""} />;
    case "days":
      return <Input {...shared} kind="number" hint={own.days} value={String(settings.quarantineDays ?? 30)} />;
    case "flag":
      return <Checkbox {...shared} isChecked />;
    case "lines":
    case "area":
      return (
        <Field {...shared}>
          {(field) => <textarea {...field} name={part} rows={3} required defaultValue={joined("\n")} />}
        </Field>
      );
    default:
      return <Input {...shared} value={joined(", ")} isOptional={part === "reject"} />;
  }
}

interface PartsProps {
  title: string;
  add: string;
  all: Part[];
  settings: Settings;
}

function Parts({ title, add, all, settings }: PartsProps): JSX.Element {
  const [shown, setShown] = useState(all.filter((part) => isSet(settings, part)));
  return (
    <section class="stack" aria-label={title}>
      <h3>{title}</h3>
      {shown.map((part) => (
        <div key={part} class="rule-part">
          <input type="hidden" name={`has-${part}`} value="on" />
          <Control part={part} settings={settings} />
          <IconButton
            icon={X}
            label={own.drop(labels[part])}
            onClick={() => setShown(shown.filter((it) => it !== part))}
          />
        </div>
      ))}
      <select
        aria-label={add}
        value=""
        onChange={({ currentTarget }) => {
          if (currentTarget.value) setShown([...shown, currentTarget.value as Part]);
          currentTarget.value = "";
        }}
      >
        <option value="">{add}…</option>
        {all
          .filter((part) => !shown.includes(part))
          .map((part) => (
            <option key={part} value={part}>
              {labels[part]}
            </option>
          ))}
      </select>
    </section>
  );
}

function Fields({ old }: { old?: Settings }): JSX.Element {
  const [preset, setPreset] = useState<Preset>("empty");
  const settings: Settings = old ?? PRESETS[preset];
  const options = Object.fromEntries(Object.keys(PRESETS).map((it) => [it, own[it as Preset]]));
  return (
    <>
      {!old && (
        <Select
          label={own.preset}
          name="preset"
          value={preset}
          options={options}
          onChange={(it) => setPreset(it as Preset)}
        />
      )}
      <div key={preset} class="stack">
        {!old && <Input label={text.name} name="name" value={preset === "empty" ? "" : preset} />}
        <Parts title={own.conditions} add={own.addCondition} all={partsOf(CONDITIONS)} settings={settings} />
        <Parts title={own.actions} add={own.addAction} all={partsOf(ACTIONS)} settings={settings} />
      </div>
    </>
  );
}

function settingsOf(value: (name: string) => string): Settings {
  const split = (given: string, separator: RegExp): string[] =>
    given
      .split(separator)
      .map((it) => it.trim())
      .filter(Boolean);
  const read = (part: Part): unknown => {
    const given = value(part);
    return {
      directions: DIRECTIONS.filter((it) => value(it)),
      list: split(given, /[,;]/),
      lines: split(given, /\n/),
      size: Math.round(Number(given) * MIB),
      choice: given === "yes",
      days: true,
      flag: given === "on",
      text: given.trim(),
      area: given.replaceAll("\r\n", "\n"),
    }[KINDS[part]];
  };
  const parts = partsOf(KINDS).filter((part) => value(`has-${part}`));
  const settings: Settings = Object.fromEntries(parts.map((part) => [part, read(part)]));
  return settings.quarantine ? { ...settings, quarantineDays: Math.ceil(Number(value("quarantine"))) } : settings;
}

/** A list in `empty` matches nothing until it has a value. */
function stopsAllMail(settings: Settings, empty: string[] = []): boolean {
  const limits = (part: Part): boolean =>
    isSet(settings, part) ? part !== "directions" && settings[part] !== 0 : empty.includes(part);
  return (isSet(settings, "reject") || isSet(settings, "quarantine")) && !partsOf(CONDITIONS).some(limits);
}

/** Adds a rule to a scope, or edits `old`. */
export function editRule(domain: string, old: Schemas["MailRule"] | undefined, onDone: () => void): void {
  ask({
    title: old?.name ?? own.add,
    body: <Fields old={old?.settings} />,
    submit: old ? common.save : text.add,
    onSubmit: async (value) => {
      const name = old?.name ?? value("name").trim();
      const path = url(["rules", name], { domain });
      const settings = settingsOf(value);
      const save = async (): Promise<void> => {
        const saved = await request<Schemas["SavedMailRule"]>(old ? "PUT" : "POST", path, settings);
        if (saved.warnings.length) toast({ text: saved.warnings.join("; "), durationMs: 30_000 });
        onDone();
      };
      const isKnown = old && stopsAllMail(old.settings, old.empty);
      if (isKnown || !stopsAllMail(settings, old?.empty)) return save();
      ask({ title: name, body: <p>{own.stopsAll}</p>, submit: common.save, isDestructive: true, onSubmit: save });
    },
  });
}
