import type { JSX } from "preact";
import { connect } from "../jmap/client";
import { resumeNotifications } from "../notifications/subscription";
import { loadPreferences } from "../settings/preferences";
import { useLoad } from "../shared/hooks";
import { Await } from "../shared/Status";
import { followSnoozes } from "../snooze/state";
import { loadMailboxes } from "./mailboxes";
import { Shell } from "./Shell";
import { startFeeds, startSync } from "./sync";

const AFTER_PAINT_MS = 100;

async function prepare(): Promise<true> {
  await connect();
  await loadMailboxes();
  await startFeeds();
  // These cause several requests, which would delay the first paint.
  setTimeout(() => {
    startSync();
    followSnoozes();
    void resumeNotifications();
    loadPreferences().catch(() => undefined);
  }, AFTER_PAINT_MS);
  return true;
}

// With a valid cookie, the list is requested while the login is checked.
const early = prepare().catch(() => false);
const boot = async (): Promise<boolean> => (await early) || prepare();

export function App(): JSX.Element {
  return <Await value={useLoad(boot)}>{() => <Shell />}</Await>;
}
