import { ArrowDown, ArrowUp, Pencil, Play, Plus, Trash2 } from "lucide-preact";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { Button, IconButton } from "../../shared/Button";
import { Menu } from "../../shared/Menu";
import { ask, toastError } from "../../shared/overlays";
import { Badge, Notice } from "../../shared/Status";
import { Item } from "../Item";
import { t as settings } from "../messages";
import { Section } from "../Section";
import { describeActions, describeConditions, folderLabel } from "./describe";
import { askToApply } from "./existing";
import type { Editing } from "./Filters";
import { t } from "./messages";
import { type Opened, plan, replaceRule } from "./plan";
import { RuleDialog } from "./RuleDialog";
import { saveRules } from "./scripts";
import type { Rule } from "./sieve";

/** The filter builder's list. */
export function Rules({ scripts, apply }: Editing): JSX.Element {
  const [edited, setEdited] = useState<Opened | "new">();
  /** The rules that are being saved. */
  const [pending, setPending] = useState<Rule[]>();
  const { program, isRunning } = plan(scripts.list);
  const rules = pending ?? program.rules;

  async function save(next: Rule[]): Promise<void> {
    if (pending) throw new Error(t.stillSaving);
    setPending(next);
    await apply(saveRules(scripts, next)).finally(() => setPending(undefined));
  }

  async function saveEdited(opened: Opened | "new", rule: Rule): Promise<void> {
    const next = opened === "new" ? [...rules, rule] : replaceRule(rules, opened, rule);
    if (!next) throw new Error(t.ruleGone);
    await save(next);
  }

  function move(rule: Rule, to: number): void {
    save(rules.filter((other) => other !== rule).toSpliced(to, 0, rule)).catch(toastError);
  }

  function askRemove(rule: Rule): void {
    const onSubmit = () => save(rules.filter((other) => other !== rule));
    ask({ title: settings.removeQuestion(rule.name), submit: settings.removeButton, isDestructive: true, onSubmit });
  }

  const add = (
    <Button icon={Plus} onClick={() => setEdited("new")}>
      {t.addFilter}
    </Button>
  );
  return (
    <Section title={settings.pages.filters} about={rules.length ? t.about : t.none} action={add}>
      {program.rules.length > 0 && !isRunning && (
        <Notice tone="warning">
          <div class="row settings-notice">
            {t.notRunning}
            <Button onClick={() => save(rules).catch(toastError)}>{t.turnOn}</Button>
          </div>
        </Notice>
      )}
      {program.include && scripts.list.some(({ name }) => name === program.include) && (
        <Notice>{t.runsFirst(program.include)}</Notice>
      )}
      <ul class="settings-list" aria-busy={Boolean(pending)}>
        {rules.map((rule, index) => (
          <Item
            key={`${rule.name} ${rules.slice(0, index).filter(({ name }) => name === rule.name).length}`}
            name={rule.name}
            detail={`${describeConditions(rule)} → ${describeActions(rule) || t.stop}`}
            badge={rule.moveTo && !folderLabel(rule.moveTo) && <Badge tone="warning">{t.folderMissing}</Badge>}
            lead={
              <input
                type="checkbox"
                aria-label={t.enabled(rule.name)}
                checked={rule.isEnabled}
                onClick={(event) => pending && event.preventDefault()}
                onChange={() => save(rules.with(index, { ...rule, isEnabled: !rule.isEnabled })).catch(toastError)}
              />
            }
          >
            <IconButton
              icon={Pencil}
              label={settings.edit(rule.name)}
              onClick={() => setEdited({ rule, among: rules })}
            />
            <Menu
              label={t.more(rule.name)}
              items={[
                index > 0 && { label: t.up, icon: ArrowUp, run: () => move(rule, index - 1) },
                index < rules.length - 1 && { label: t.down, icon: ArrowDown, run: () => move(rule, index + 1) },
                { label: t.existing.title, icon: Play, run: () => askToApply(rule) },
                { label: settings.removeButton, icon: Trash2, isDestructive: true, run: () => askRemove(rule) },
              ]}
            />
          </Item>
        ))}
      </ul>
      {edited && (
        <RuleDialog
          rule={edited === "new" ? undefined : edited.rule}
          onSave={(rule) => saveEdited(edited, rule)}
          onClose={() => setEdited(undefined)}
        />
      )}
    </Section>
  );
}
