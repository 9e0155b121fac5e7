import type { JSX } from "preact";
import { dateTime, size } from "../../shared/format";
import { messages } from "../../shared/i18n";
import { usePaged, useRefresh } from "../api";
import { text } from "../messages";
import { Page } from "../Page";
import { State } from "../State";
import { PagedTable } from "../Table";
import type { Backup } from "../types";
import { Archive } from "./Archive";

export const own = messages("backupsPage", {
  started: "Started",
  finished: "Finished",
  by: "By",
  none: "No backup has been recorded. Make one with postino backup, or enable the chart's backup job.",
});

export function Backups(): JSX.Element {
  const list = useRefresh(usePaged<Backup>(["backups"]), 30);
  return (
    <Page title={text.backups} source={list}>
      <Archive />
      <PagedTable
        label={text.backups}
        list={list}
        empty={own.none}
        columns={[
          { title: own.started, kind: "short", cell: (row) => dateTime(row.startedAt) },
          { title: own.finished, kind: "short", cell: (row) => (row.finishedAt ? dateTime(row.finishedAt) : "–") },
          { title: own.by, cell: (row) => row.by },
          { title: text.size, kind: "number", cell: (row) => (row.bytes == null ? "–" : size(row.bytes)) },
          {
            title: text.result,
            cell: (row) => (
              <>
                <State name={row.result} /> {row.reason}
              </>
            ),
          },
        ]}
      />
    </Page>
  );
}
