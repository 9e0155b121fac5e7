import type { JSX } from "preact";
import { messages } from "../../shared/i18n";
import { usePaged } from "../api";
import { Filters, filters } from "../Filters";
import { text } from "../messages";
import { Page } from "../Page";
import { State } from "../State";
import { PagedTable } from "../Table";
import type { AuditRecord } from "../types";
import { exactTime } from "./Messages";

export const own = messages("auditPage", { contains: "Administrator, action or address", by: "By", action: "Action" });

export function Audit(): JSX.Element {
  const list = usePaged<AuditRecord>(["audit"], { q: filters().q });
  return (
    <Page title={text.audit} source={list}>
      <Filters fields={{ q: own.contains }} />
      <PagedTable
        label={text.audit}
        list={list}
        columns={[
          { title: text.time, kind: "short", cell: (row) => exactTime(row.at) },
          {
            title: own.by,
            cell: (row) => (
              <>
                {row.administrator || row.program || "–"}
                <p class="muted">{row.from}</p>
              </>
            ),
          },
          {
            title: own.action,
            cell: (row) => (
              <>
                {row.action.split("/").at(-1)}
                <p class="muted">
                  {row.arguments
                    .filter(({ value }) => value)
                    .map(({ name, value }) => `${name}: ${value}`)
                    .join(", ")}
                </p>
              </>
            ),
          },
          {
            title: text.result,
            cell: (row) => (
              <>
                <State name={row.result} />
                <p class="muted">{row.reason}</p>
              </>
            ),
          },
        ]}
      />
    </Page>
  );
}
