// New labels, and the account's list of them.
import { effect } from "@preact/signals";
import { loadPreferences, preferences, updatePreferences } from "../settings/preferences";
import { isOffline } from "../shared/http";
import { toastError } from "../shared/overlays";
import { encode, isLabel, type Label, MAX_KEYWORD } from "./keyword";
import { t } from "./messages";
import { findLabels } from "./state";

/** The known or new label with this name. Undefined for an empty name. Throws if no keyword can have the name. */
export function parseLabel(text: string): Label | undefined {
  const name = text.normalize().trim().replace(/\s+/g, " ");
  if (!name) return undefined;
  const keyword = findLabels(name)[0]?.keyword ?? encode(name);
  if (keyword.length > MAX_KEYWORD) throw new Error(t.tooLong(MAX_KEYWORD));
  if (!isLabel(keyword)) throw new Error(t.reserved);
  return { keyword, name };
}

/** Adds those that the account's list lacks. */
export async function saveLabels(used: Label[]): Promise<void> {
  if (used.length === 0) return;
  // The update replaces the whole list, which may not have been loaded yet.
  await loadPreferences();
  const { labels } = preferences.value;
  const fresh = used.filter(({ keyword }) => !labels.some((label) => label.keyword === keyword));
  if (fresh.length === 0) return;
  if (!isOffline.value) return updatePreferences({ labels: [...labels, ...fresh] });
  // The list came from the offline copy, and may be out of date.
  const stop = effect(() => {
    if (isOffline.value) return;
    stop();
    saveLabels(fresh).catch(toastError);
  });
}
