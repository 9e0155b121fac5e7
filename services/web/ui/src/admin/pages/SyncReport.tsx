import type { JSX } from "preact";
import { count } from "../../shared/format";
import { messages } from "../../shared/i18n";
import { Notice } from "../../shared/Status";
import { Figures } from "../Figures";
import { text } from "../messages";
import { Table } from "../Table";
import type { Schemas } from "../types";

export const own = messages("syncReportPage", {
  users: "Users found",
  groups: "Groups found",
  changes: "Changes",
  change: "Change",
  detail: "Detail",
  unchanged: "No changes.",
  skipped: "Skipped",
  truncated: "Only the first 200 of each kind are shown.",
});

export const actions: Record<string, string> = messages("syncReportActions", {
  create: "Create account",
  adopt: "Link account",
  rename: "Rename account",
  update: "Update account",
  password: "End sessions after a new password",
  disable: "Disable account",
  enable: "Enable account",
  "create-group": "Create group",
  "adopt-group": "Link group",
  "rename-group": "Rename group",
  "update-group": "Update group",
  "remove-group": "Remove group",
  "add-member": "Add member",
  "remove-member": "Remove member",
});

export function SyncReport({ report }: { report: Schemas["SyncReport"] }): JSX.Element {
  const { error, stopped, changes, problems, problemCount } = report;
  const notice = error && <Notice tone={stopped ? "warning" : "danger"}>{error}</Notice>;
  if (notice && changes.length === 0) return notice;
  const counts = Object.entries(report.counts);
  const total = counts.reduce((sum, [, number]) => sum + number, problemCount);
  return (
    <>
      {notice}
      <Figures
        figures={[
          [own.users, count(report.users)],
          [own.groups, count(report.groups)],
          ...counts.map(([action, number]): [string, string] => [actions[action] ?? action, count(number)]),
          [own.skipped, count(problemCount)],
        ]}
      />
      {problems.length > 0 && (
        <Table label={own.skipped} rows={problems} columns={[{ title: own.skipped, cell: (problem) => problem }]} />
      )}
      <Table
        label={own.changes}
        rows={changes}
        empty={own.unchanged}
        columns={[
          { title: own.change, kind: "short", cell: ({ action }) => actions[action] ?? action },
          { title: text.address, cell: (row) => row.address },
          { title: own.detail, cell: (row) => row.detail },
        ]}
      />
      {total > changes.length + problems.length && <p class="muted">{own.truncated}</p>}
    </>
  );
}
