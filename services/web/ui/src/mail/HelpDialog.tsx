import { Fragment, type JSX } from "preact";
import { Dialog } from "../shared/Dialog";
import { area } from "./areas";
import { t } from "./messages";
import { SearchHelp } from "./SearchHelp";
import { activeShortcuts, isHelpOpen, shortcutChoice } from "./shortcuts";

function sequence(keys: string): JSX.Element[] {
  return keys.split(" ").map((key, at) => (
    <Fragment key={key}>
      {at > 0 && ` ${t.followedBy} `}
      <kbd>{/^[A-Z]$/.test(key) ? `Shift + ${key.toLowerCase()}` : key}</kbd>
    </Fragment>
  ));
}

export function HelpDialog(): JSX.Element | null {
  if (!isHelpOpen.value) return null;
  return (
    <Dialog
      title={t.shortcuts}
      isWide
      onClose={() => {
        isHelpOpen.value = false;
      }}
    >
      <div class="stack">
        <label class="row">
          <input
            type="checkbox"
            checked={shortcutChoice.value === "on"}
            onChange={(event) => {
              shortcutChoice.value = event.currentTarget.checked ? "on" : "off";
            }}
          />
          {t.useShortcuts}
        </label>
        <div class="help">
          {activeShortcuts().map(({ title, shortcuts }) => (
            <section key={title()}>
              <h3>{title()}</h3>
              <dl>
                {shortcuts.map(({ keys, label }) => (
                  <div key={keys[0]}>
                    <dt>{label()}</dt>
                    <dd>{keys.map((own, at) => [at > 0 && ` ${t.or} `, sequence(own)])}</dd>
                  </div>
                ))}
              </dl>
            </section>
          ))}
          <section class="help-search" hidden={area.value !== "mail"}>
            <h3>{t.searchOperators}</h3>
            <SearchHelp />
          </section>
        </div>
      </div>
    </Dialog>
  );
}
