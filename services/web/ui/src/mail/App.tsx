import { effect } from "@preact/signals";
import type { JSX } from "preact";
import { listNeedsStorage, resumeStored } from "../actions/resume";
import { LazyReminders } from "../calendar";
import { Composers } from "../compose";
import { openStorage } from "../compose/recovery";
import { isRevoked, sharedId } from "../jmap/accounts";
import { connect } from "../jmap/client";
import { noteLabels } from "../labels/state";
import { resumeNotifications } from "../notifications/subscription";
import { resumeOffline } from "../offline";
import { loadPreferences } from "../settings/preferences";
import { refreshPatterns } from "../shared/format";
import { useLoad } from "../shared/hooks";
import { Await } from "../shared/Status";
import { me } from "../shared/session";
import { when } from "../shared/when";
import { Revoked } from "../sharing/Accounts";
import { followSnoozes } from "../snooze/state";
import { area } from "./areas";
import { showWaiting } from "./changes";
import { adoptOldChanges } from "./filing";
import { offerInstallation } from "./installation";
import { listing } from "./listing";
import { adoptMailboxes, loadMailboxes, mailboxes } from "./mailboxes";
import { expectPaint, isPainted, painted } from "./paint";
import { Shell } from "./Shell";
import { startFeeds, startSync } from "./sync";
import { isRecovery, isSettings } from "./view";

async function prepare(): Promise<true> {
  await connect(async () => {
    await loadMailboxes();
    await startFeeds();
  });
  return true;
}

void painted.then(() => {
  void resumeStored();
  startSync();
  if (!sharedId) followSnoozes();
  void resumeNotifications();
  void resumeOffline();
  loadPreferences().catch(() => undefined);
  effect(() => noteLabels(listing.value?.data.value?.rows.flatMap(({ emails }) => emails) ?? []));
  // The first paint does without Intl.
  effect(refreshPatterns);
  adoptMailboxes(mailboxes.value);
});

void when(() => isPainted.value || me.value === null).then(offerInstallation);

// These pages work on the user's own account.
effect(() => {
  if (sharedId && (isSettings.value || isRecovery.value || area.value !== "mail"))
    location.replace(`/${location.hash}`);
});

// With a valid cookie, the list is requested while the login is checked.
const early = prepare().catch(() => false);
let wasLoggedOut = false;
me.subscribe((user) => {
  wasLoggedOut ||= user === null;
});

/** Runs once the user is known, which the work after the paint needs too. */
async function boot(): Promise<true> {
  const needsStorage = listNeedsStorage();
  if (needsStorage) void openStorage();
  if (!(await early)) await prepare();
  // A session ended between the page's first two requests. This user must not get its mail.
  else if (wasLoggedOut) return new Promise(() => location.reload());
  if (needsStorage) await resumeStored();
  showWaiting();
  void adoptOldChanges();
  expectPaint();
  return true;
}

export function App(): JSX.Element {
  return (
    <Await value={useLoad(boot)}>
      {() => (
        <>
          {isRevoked.value ? <Revoked /> : <Shell />}
          <LazyReminders />
          <Composers />
        </>
      )}
    </Await>
  );
}
