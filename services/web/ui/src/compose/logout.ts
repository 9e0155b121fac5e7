// A logout removes the browser's copies of drafts, also those of other tabs, and also from the console.
import { common } from "../shared/messages";
import { onNews, tellTabs } from "../shared/session";
import { forgetAll, localCopies, unsentCopies } from "./local";

/** How long a logout waits for drafts to be saved. */
export const LOGOUT_WAIT_MS = 5000;
const POLL_MS = 100;

/** Throws unless the user gives up the unsaved changes. */
export function confirmLoss(isUnsent: boolean): void {
  if (!confirm(isUnsent ? common.logOutUnsent : common.logOutUnsaved)) throw new Error(common.notLoggedOut);
}

/** A tab removes its copy once the server has the draft. */
export async function removeCopies(): Promise<void> {
  tellTabs({ kind: "loggingOut" });
  for (let waited = 0; localCopies().length && waited < LOGOUT_WAIT_MS; waited += POLL_MS) {
    await new Promise((resolve) => setTimeout(resolve, POLL_MS));
  }
  if (localCopies().length) confirmLoss(unsentCopies().length > 0);
  forgetAll();
}

onNews("loggedOut", forgetAll);
