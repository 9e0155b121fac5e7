import type { JSX } from "preact";
import { connect } from "../jmap/client";
import { resumeNotifications } from "../notifications/subscription";
import { loadPreferences } from "../settings/preferences";
import { useLoad } from "../shared/hooks";
import { Await } from "../shared/Status";
import { followSnoozes } from "../snooze/state";
import { loadMailboxes } from "./mailboxes";
import { expectPaint, painted } from "./paint";
import { Shell } from "./Shell";
import { startFeeds, startSync } from "./sync";

async function prepare(): Promise<true> {
  await connect(async () => {
    await loadMailboxes();
    await startFeeds();
  });
  return true;
}

void painted.then(() => {
  startSync();
  followSnoozes();
  void resumeNotifications();
  loadPreferences().catch(() => undefined);
});

// With a valid cookie, the list is requested while the login is checked.
const early = prepare().catch(() => false);

/** Runs once the user is known, which the work after the paint needs too. */
async function boot(): Promise<true> {
  if (!(await early)) await prepare();
  expectPaint();
  return true;
}

export function App(): JSX.Element {
  return <Await value={useLoad(boot)}>{() => <Shell />}</Await>;
}
