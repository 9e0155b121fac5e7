import { Plus } from "lucide-preact";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { isValid } from "../../compose/addresses";
import { t as composing } from "../../compose/messages";
import { LabelField } from "../../labels/LabelField";
import { saveLabels } from "../../labels/naming";
import { labelOf, mailboxes, pathOf } from "../../mail/mailboxes";
import { Button } from "../../shared/Button";
import { Dialog } from "../../shared/Dialog";
import { Field } from "../../shared/Field";
import { Form } from "../../shared/Form";
import { common } from "../../shared/messages";
import { toastError } from "../../shared/overlays";
import { Check } from "../Check";
import { Choice, optionsOf } from "../Choice";
import { t as settings } from "../messages";
import { ConditionRow } from "./ConditionRow";
import { describeActions, describeConditions, folderLabel } from "./describe";
import { askToApply } from "./existing";
import { t } from "./messages";
import type { Condition, Rule } from "./sieve";

const CONDITION: Condition = { field: "from", header: "", match: "contains", value: "" };
const RULE: Rule = {
  name: "",
  isEnabled: true,
  join: "all",
  conditions: [CONDITION],
  moveTo: "",
  markRead: false,
  star: false,
  forwardTo: "",
  discard: false,
  stop: true,
};

function finish(given: Rule): Rule {
  const conditions = given.conditions.map((condition) => ({ ...condition, value: condition.value.trim() }));
  const unused = given.discard && { moveTo: "", markRead: false, star: false, label: undefined };
  const rule = { ...given, conditions, forwardTo: given.forwardTo.trim(), ...unused };
  if (rule.forwardTo && !isValid({ name: null, email: rule.forwardTo })) {
    throw new Error(composing.invalidAddress(rule.forwardTo));
  }
  if (!describeActions(rule) && !rule.stop) throw new Error(t.needsAction);
  return { ...rule, name: rule.name.trim() || [...describeConditions(rule)].slice(0, 80).join("") };
}

interface Props {
  /** Absent for a new rule. */
  rule?: Rule;
  /** The conditions that a new rule starts with. */
  proposed?: Condition[];
  onSave: (rule: Rule) => Promise<void>;
  onClose: () => void;
}

export function RuleDialog({ rule: old, proposed = RULE.conditions, onSave, onClose }: Props): JSX.Element {
  const [rule, setRule] = useState(old ?? { ...RULE, conditions: proposed });
  const [isRetroactive, setRetroactive] = useState(false);
  const change = (patch: Partial<Rule>): void => setRule((now) => ({ ...now, ...patch }));
  const { conditions } = rule;
  const folders: [string, string][] = mailboxes.value.map((mailbox) => [pathOf(mailbox), labelOf(mailbox)]);
  if (old?.moveTo && !folderLabel(old.moveTo)) folders.push([old.moveTo, `${old.moveTo} (${t.folderMissing})`]);

  async function submit(): Promise<void> {
    const finished = finish(rule);
    await onSave(finished);
    if (finished.label) saveLabels([finished.label]).catch(toastError);
    onClose();
    if (isRetroactive) askToApply(finished);
  }

  return (
    <Dialog title={old ? settings.edit(old.name) : t.addFilter} onClose={onClose} isWide>
      <Form submit={common.save} onSubmit={submit} onCancel={onClose}>
        <Field label={settings.name}>
          {(field) => (
            <input
              {...field}
              dir="auto"
              maxLength={80}
              value={rule.name}
              onInput={(event) => change({ name: event.currentTarget.value })}
            />
          )}
        </Field>
        <fieldset class="settings-group">
          <legend>{t.conditions}</legend>
          {conditions.length > 1 && (
            <Choice
              aria-label={t.conditions}
              value={rule.join}
              options={optionsOf(t.joins)}
              onChange={(join) => change({ join })}
            />
          )}
          {!conditions.length && <p class="muted">{t.everyMessage}</p>}
          {conditions.map((condition, index) => (
            <ConditionRow
              key={index}
              number={index + 1}
              condition={condition}
              onChange={(next) => change({ conditions: conditions.with(index, next) })}
              onRemove={() => change({ conditions: conditions.toSpliced(index, 1) })}
            />
          ))}
          <Button variant="quiet" icon={Plus} onClick={() => change({ conditions: [...conditions, CONDITION] })}>
            {t.addCondition}
          </Button>
        </fieldset>
        <fieldset class="settings-group">
          <legend>{t.actions}</legend>
          <div class="settings-pair">
            {!rule.discard && (
              <Field label={t.moveTo}>
                {(field) => (
                  <Choice
                    {...field}
                    value={rule.moveTo}
                    options={[["", t.noMove], ...folders]}
                    onChange={(moveTo) => change({ moveTo })}
                  />
                )}
              </Field>
            )}
            <Field label={t.forwardTo}>
              {(field) => (
                <input
                  {...field}
                  inputMode="email"
                  value={rule.forwardTo}
                  onInput={(event) => change({ forwardTo: event.currentTarget.value })}
                />
              )}
            </Field>
            {!rule.discard && <LabelField initial={rule.label} onChange={(label) => change({ label })} />}
          </div>
          {(["markRead", "star", "discard", "stop"] as const)
            .filter((action) => !rule.discard || action === "discard" || action === "stop")
            .map((action) => (
              <Check
                key={action}
                label={t[action]}
                checked={rule[action]}
                onChange={(isOn) => change({ [action]: isOn })}
              />
            ))}
        </fieldset>
        <Check label={t.existing.also} checked={isRetroactive} onChange={setRetroactive} />
      </Form>
    </Dialog>
  );
}
