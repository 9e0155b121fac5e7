import { Plus } from "lucide-preact";
import type { JSX } from "preact";
import { Button } from "../../shared/Button";
import { dateTime } from "../../shared/format";
import { useLoad } from "../../shared/hooks";
import { request } from "../../shared/http";
import { href, navigate } from "../../shared/router";
import { Await } from "../../shared/Status";
import { allPages, url, useRefresh } from "../api";
import { text } from "../messages";
import { Page } from "../Page";
import { Table } from "../Table";
import type { Schemas } from "../types";
import { type DirectoryEntry, editDirectory, stateOf, words } from "./directoryForm";

async function load(): Promise<DirectoryEntry[]> {
  const pages = await allPages((after) => request<Schemas["Page_Directory"]>("GET", url(["directories"], { after })));
  return pages.flatMap((page) => page.items);
}

export function Directories(): JSX.Element {
  const list = useRefresh(useLoad(load), 10);
  const add = (): void => editDirectory(undefined, ({ domain }) => navigate(href(["directories", domain])));
  const button = (
    <Button variant="primary" icon={Plus} onClick={add}>
      {words.add}
    </Button>
  );
  return (
    <Page title={text.directories} actions={button} source={list}>
      <p class="muted">{words.about}</p>
      <Await value={list}>
        {(rows) => (
          <Table
            label={text.directories}
            rows={rows}
            id={(row) => row.domain}
            columns={[
              { title: text.domain, cell: ({ domain }) => <a href={href(["directories", domain])}>{domain}</a> },
              { title: words.urls, cell: (row) => row.settings.urls?.join(", ") },
              { title: text.state, kind: "short", cell: stateOf },
              { title: words.lastSuccess, kind: "short", cell: (row) => row.lastSuccess && dateTime(row.lastSuccess) },
            ]}
          />
        )}
      </Await>
    </Page>
  );
}
