// New labels, and the account's list of them.
import { updatePreferences } from "../settings/preferences";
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
  if (used.length > 0) await updatePreferences({ newLabels: used });
}
