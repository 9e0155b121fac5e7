import { useSignalEffect } from "@preact/signals";
import { Mail, Pencil } from "lucide-preact";
import type { JSX } from "preact";
import { useEffect, useLayoutEffect, useState } from "preact/hooks";
import { compose } from "../compose";
import { OutboxBanner } from "../compose/OutboxLink";
import { openShared, sharedId } from "../jmap/accounts";
import { searchTitle } from "../labels/Labels";
import { Button } from "../shared/Button";
import { Dialog } from "../shared/Dialog";
import { count } from "../shared/format";
import { useLoad } from "../shared/hooks";
import { isOffline } from "../shared/http";
import { route } from "../shared/router";
import { Await, Empty } from "../shared/Status";
import { isPhone } from "../shared/theme";
import { SharedBanner } from "../sharing/Accounts";
import { AreaLinks } from "./AreaLinks";
import { area, t as areas } from "./areas";
import { Divider } from "./Divider";
import { Header } from "./Header";
import { HelpDialog } from "./HelpDialog";
import { LazyPage } from "./LazyPage";
import { ListPane } from "./ListPane";
import { MoveDialog } from "./MoveDialog";
import { findRole, nameOf } from "./mailboxes";
import { t } from "./messages";
import { painted } from "./paint";
import { Sidebar } from "./Sidebar";
import { onShortcut } from "./shortcuts";
import { openThread } from "./thread";
import { VacationBanner } from "./VacationBanner";
import { currentMailbox, isOutbox, isRecovery, isSettings, isSplit } from "./view";

function pageName(): string {
  if (area.value !== "mail") return areas[area.value];
  if (currentMailbox.value) return nameOf(currentMailbox.value);
  if (isSettings.value) return t.settings;
  if (isRecovery.value) return t.recover;
  return isOutbox.value ? t.outbox : searchTitle();
}

function title(): string {
  const unread = findRole("inbox")?.unreadEmails;
  return `${unread ? `(${count(unread)}) ` : ""}${pageName()} – ${openShared.value?.address ?? "Postino"}`;
}

/** The list does not wait for this script. */
async function loadReader(): Promise<typeof import("./Conversation")> {
  if (!openThread.peek()) await painted;
  return import("./Conversation");
}

function Page(): JSX.Element {
  const reader = useLoad(loadReader);
  if (area.value !== "mail") return <LazyPage name={area.value} />;
  const thread = openThread.value;
  return (
    <>
      {!isPhone.value && <Sidebar />}
      {isSettings.value || isRecovery.value || isOutbox.value ? (
        <main class="panes settings-pane" tabIndex={-1}>
          {isOutbox.value ? (
            <LazyPage name="outbox" />
          ) : (
            !sharedId && <LazyPage name={isSettings.value ? "settings" : "recover"} />
          )}
        </main>
      ) : (
        <main class={isSplit.value ? "panes is-split" : "panes"} tabIndex={-1}>
          <ListPane />
          {isSplit.value && <Divider />}
          {thread && reader.data && <reader.data.Conversation key={thread.id} thread={thread} />}
          {thread && !reader.data && (
            <div class="conversation">
              <Await value={reader}>{() => null}</Await>
            </div>
          )}
          {!thread && isSplit.value && (
            <div class="conversation">
              <Empty icon={Mail}>{t.noConversation}</Empty>
            </div>
          )}
          {!thread && isPhone.value && (
            <Button class="compose-floating" variant="primary" icon={Pencil} onClick={() => compose({ kind: "new" })}>
              {t.compose}
            </Button>
          )}
        </main>
      )}
    </>
  );
}

export function Shell(): JSX.Element {
  const [isDrawerOpen, setDrawerOpen] = useState(false);
  const closeDrawer = (): void => setDrawerOpen(false);
  useEffect(() => route.subscribe(closeDrawer), []);
  // Before the first paint, which already shows the list.
  useLayoutEffect(() => {
    addEventListener("keydown", onShortcut);
    return () => removeEventListener("keydown", onShortcut);
  }, []);
  useSignalEffect(() => {
    document.title = title();
  });
  const thread = openThread.value;
  return (
    <>
      <div class={thread ? "shell is-reading" : "shell"}>
        <Header onFolders={() => setDrawerOpen(true)} />
        <Page />
        <div class="connection" role="status">
          {sharedId ? <SharedBanner /> : <VacationBanner />}
          {(isPhone.value || area.value !== "mail") && <OutboxBanner />}
          {isOffline.value && <div class="notice tone-warning">{t.offline}</div>}
        </div>
        {isPhone.value && !thread && <AreaLinks />}
      </div>
      {isDrawerOpen && isPhone.value && (
        <Dialog title={t.folders} onClose={closeDrawer}>
          <Sidebar onLeave={closeDrawer} />
        </Dialog>
      )}
      <MoveDialog />
      <HelpDialog />
    </>
  );
}
