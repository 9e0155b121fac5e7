import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { Button } from "../../shared/Button";
import { count, size } from "../../shared/format";
import { messages } from "../../shared/i18n";
import { Notice } from "../../shared/Status";
import { text } from "../messages";
import { State } from "../State";
import { type Column, Table } from "../Table";
import type { Schemas } from "../types";

export const own = messages("importReportPage", {
  skipped: "Skipped rows",
  warnings: "Warnings",
  line: "Line",
  reason: "Reason",
  remedy: (option: string) => `See the option “${option}”.`,
  password: "Password",
  plain: "From the file",
  hash: "Hash from the file",
  generated: "Generated",
  quota: "Quota",
  usual: "Default",
  unlimited: "No limit",
  messageLimit: (limit: string) => `${limit} messages`,
});

export type Report = Schemas["ImportReport"];
type Note = Schemas["ImportNote"];

const STEP = 100;

/** A table with its heading, which grows on request. It shows nothing without rows. */
function Rows<T>({ label, rows, columns }: { label: string; rows: T[]; columns: Column<T>[] }): JSX.Element | null {
  const [shown, setShown] = useState(STEP);
  if (rows.length === 0) return null;
  return (
    <>
      <h3>
        {label} ({count(rows.length)})
      </h3>
      <Table label={label} rows={rows.slice(0, shown)} columns={columns} />
      {rows.length > shown && (
        <Button class="more" onClick={() => setShown(shown * 4)}>
          {text.more}
        </Button>
      )}
    </>
  );
}

function quota({ quota }: Schemas["ImportedAccount"]): string {
  if (!quota) return own.usual;
  const limits = [quota.bytes && size(quota.bytes), quota.messages && own.messageLimit(count(quota.messages))];
  return limits.filter(Boolean).join(", ") || own.unlimited;
}

function state(row: Schemas["ImportedAccount"]): "room" | "shared" | "disabled" | "active" {
  if (row.shared) return row.room ? "room" : "shared";
  return row.disabled ? "disabled" : "active";
}

interface Props {
  report: Report;
  /** The label of an option in the form. */
  option: (name: Schemas["ImportRemedy"]) => string;
}

/** The preview or the result of an account import. */
export function ImportReport({ report, option }: Props): JSX.Element {
  const explained = ({ reason, remedy }: Note): JSX.Element => (
    <>
      {reason}
      {remedy && <p>{own.remedy(option(remedy))}</p>}
    </>
  );
  const notes: Column<Note>[] = [
    { title: own.line, kind: "short", cell: (note) => note.line ?? "–" },
    { title: own.reason, cell: explained },
  ];
  if (report.refusal) return <Notice tone="danger">{explained(report.refusal)}</Notice>;
  return (
    <>
      <Rows label={own.skipped} rows={report.skipped} columns={notes} />
      <Rows label={own.warnings} rows={report.warnings} columns={notes} />
      <Rows
        label={text.accounts}
        rows={report.accounts}
        columns={[
          { title: own.line, kind: "short", cell: (row) => row.line },
          { title: text.address, cell: (row) => (row.name ? `${row.address} (${row.name})` : row.address) },
          { title: own.password, cell: (row) => (row.password ? own[row.password] : "–") },
          { title: own.quota, cell: quota },
          { title: text.state, kind: "short", cell: (row) => <State name={state(row)} /> },
        ]}
      />
    </>
  );
}
