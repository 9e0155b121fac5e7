import type { JSX } from "preact";
import { formatTime } from "../../shared/format";
import { messages } from "../../shared/i18n";
import { Notice } from "../../shared/Status";
import { useGet, useRefresh } from "../api";
import { Figures } from "../Figures";
import { text } from "../messages";
import { State } from "../State";
import { Table } from "../Table";
import type { Archive as Status } from "../types";

export const own = messages("archivePage", {
  archive: "Log archive",
  reach: "Reaches",
  base: "Last base backup",
  restorable: "Restorable times",
  from: "Restorable from",
  to: "To",
  none: "No time can be restored yet.",
  history: "Backups and base backups",
});

/** With seconds, since a restore takes them. */
function moment(time?: number | null): string {
  return time == null ? "–" : formatTime(time, { dateStyle: "medium", timeStyle: "medium" });
}

/** The top of the backups' page. It shows nothing for a cluster without an archive. */
export function Archive(): JSX.Element | null {
  const { data, error } = useRefresh(useGet<Status>(["archive"]), 60);
  if (!data || data.state === "off") return null;
  return (
    <>
      <h2>{own.archive}</h2>
      {error && <Notice tone="danger">{text.stale(error)}</Notice>}
      <p class="muted">{data.url}</p>
      <Figures
        figures={[
          [text.state, <State key="state" name={data.state} />],
          [
            own.reach,
            <span key="reach" class="phrase">
              {moment(data.reachesAt)}
            </span>,
          ],
          [
            own.base,
            <span key="base" class="phrase">
              {moment(data.baseAt)}
            </span>,
          ],
        ]}
      />
      {data.problems.map((problem) => (
        <Notice key={problem} tone="warning">
          {problem}
        </Notice>
      ))}
      <Table
        label={own.restorable}
        rows={data.intervals}
        empty={own.none}
        columns={[
          { title: own.from, cell: (row) => moment(Math.ceil(row.from / 1000) * 1000) },
          { title: own.to, cell: (row) => moment(row.to) },
        ]}
      />
      <h2>{own.history}</h2>
    </>
  );
}
