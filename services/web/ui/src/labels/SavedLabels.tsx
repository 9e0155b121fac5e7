import { X } from "lucide-preact";
import type { JSX } from "preact";
import { Item } from "../settings/Item";
import { t as settings } from "../settings/messages";
import { preferences, updatePreferences } from "../settings/preferences";
import { Section } from "../settings/Section";
import { IconButton } from "../shared/Button";
import { toastError } from "../shared/overlays";
import { t } from "./messages";
import { labelFor } from "./state";

/** The section of the settings. */
export function SavedLabels(): JSX.Element | null {
  const { labels } = preferences.value;
  if (labels.length === 0) return null;
  const remove = (keyword: string): Promise<void> =>
    updatePreferences({ labels: labels.filter((label) => label.keyword !== keyword) }).catch(toastError);
  return (
    <Section title={t.labels} about={t.about}>
      <ul class="settings-list">
        {labels
          .map(({ keyword }) => labelFor(keyword))
          .map(({ keyword, name }) => (
            <Item key={keyword} name={name}>
              <IconButton icon={X} label={settings.remove(name)} onClick={() => remove(keyword)} />
            </Item>
          ))}
      </ul>
    </Section>
  );
}
