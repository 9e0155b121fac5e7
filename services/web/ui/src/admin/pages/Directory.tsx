import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { Button } from "../../shared/Button";
import { dateTime } from "../../shared/format";
import { useAction } from "../../shared/hooks";
import { request } from "../../shared/http";
import { messages } from "../../shared/i18n";
import { Menu } from "../../shared/Menu";
import { ask } from "../../shared/overlays";
import { href, navigate } from "../../shared/router";
import { Await, Notice, Spinner } from "../../shared/Status";
import { may, url, useGet, useRefresh } from "../api";
import { Facts } from "../Figures";
import { text } from "../messages";
import { Page } from "../Page";
import { removal } from "../remove";
import type { Schemas } from "../types";
import { type DirectoryEntry, editDirectory, SCHEMAS, stateOf, words } from "./directoryForm";
import { SyncReport } from "./SyncReport";

export const own = messages("directoryPage", {
  name: (domain: string) => `the directory of ${domain}`,
  dryRun: "Dry run",
  sync: "Sync now",
  force: "Sync anyway",
  forcing: "This sync has no limit on the accounts that it disables and the groups that it removes.",
  first: "Check the changes with a dry run. Scheduled syncs start after the first sync.",
  dryResult: "Dry run: nothing was changed",
  result: "Last sync",
});

type Sync = Schemas["DirectorySync"];

async function runSync(domain: string, options: Schemas["NewSync"]): Promise<Sync> {
  const path = ["directories", domain, "syncs"];
  let sync = await request<Sync>("POST", url(path), options);
  // Each request waits up to a second.
  while (!sync.report) sync = await request<Sync>("GET", url([...path, String(sync.id)]));
  return sync;
}

function Settings({ directory }: { directory: DirectoryEntry }): JSX.Element {
  const { settings, scheduled, lastSuccess } = directory;
  return (
    <>
      {!scheduled && settings.intervalSeconds !== 0 && <Notice>{own.first}</Notice>}
      <div class="card account-facts">
        <Facts
          facts={[
            [text.state, stateOf(directory)],
            [words.urls, settings.urls?.join(", ")],
            [words.schema, settings.schema && SCHEMAS[settings.schema]],
            [words.baseDn, settings.baseDn],
            [words.bindDn, settings.bindDn],
            [words.lastSuccess, lastSuccess && dateTime(lastSuccess)],
          ]}
        />
      </div>
    </>
  );
}

export function Directory({ domain }: { domain: string }): JSX.Element {
  const loaded = useRefresh(useGet<DirectoryEntry>(["directories", domain]), 10);
  const [requested, setRequested] = useState<Sync>();
  const action = useAction();
  const start = (options: Schemas["NewSync"]): void =>
    void action.run(() => runSync(domain, options).then(setRequested).finally(loaded.reload));
  const force = (): void =>
    ask({
      title: own.force,
      body: own.forcing,
      submit: own.force,
      isDestructive: true,
      onSubmit: async () => start({ force: true }),
    });
  const shown = action.isBusy ? undefined : (requested ?? loaded.data?.lastSync);
  const actions = loaded.data && (
    <>
      <Button aria-disabled={action.isBusy} onClick={() => start({ dryRun: true })}>
        {own.dryRun}
      </Button>
      <Button variant="primary" aria-disabled={action.isBusy} onClick={() => start({})}>
        {own.sync}
      </Button>
      <Menu
        label={text.actionsFor(domain)}
        items={[
          { label: text.edit, run: () => editDirectory(loaded.data, loaded.reload) },
          removal(own.name(domain), words.removal, url(["directories", domain]), () => navigate(href(["directories"]))),
        ]}
      />
    </>
  );
  return (
    <Page title={domain} actions={actions} source={loaded}>
      <Await value={loaded}>{(directory) => <Settings directory={directory} />}</Await>
      {action.isBusy && <Spinner />}
      {action.error && <Notice tone="danger">{action.error}</Notice>}
      {shown?.report && (
        <>
          <div class="page-head">
            <h2>{shown.dryRun ? own.dryResult : own.result}</h2>
            {shown.report.stopped && may() && (
              <Button variant="danger" onClick={force}>
                {own.force}
              </Button>
            )}
          </div>
          <SyncReport report={shown.report} />
        </>
      )}
    </Page>
  );
}
