import type { ComponentChildren, JSX } from "preact";
import { count, formatTime } from "../../shared/format";
import { messages } from "../../shared/i18n";
import { Await, Notice } from "../../shared/Status";
import { useGet } from "../api";
import { Chart } from "../Chart";
import { Filters, filters, Period, period, since } from "../Filters";
import { text } from "../messages";
import { Page } from "../Page";
import { type Column, Table } from "../Table";
import type { DmarcSummary, ReportSummary, Results, TlsSummary } from "../types";

export const own = messages("reportsPage", {
  dmarc: "DMARC: messages from your domains",
  tls: "TLS: sessions to your domains",
  none: "No reports have arrived in this period. Other servers send them once the domain's DNS records are published.",
  passed: "Passed",
  failed: "Failed",
  source: "Sending IP address",
  reporter: "Reporter",
  failure: "Failure",
  host: "Receiving host",
  sessions: "Sessions",
  truncated: "Not all reports are counted. Choose a shorter period or one domain.",
});

const DAYS = [30, 7, 90] as const;
const RESULTS = ["passed", "failed"] as const;

function results(): Column<Results>[] {
  return RESULTS.map((key) => ({ title: own[key], kind: "number", cell: (row) => count(row[key]) }));
}

function Summary({
  title,
  summary,
  children,
}: {
  title: string;
  summary: ReportSummary;
  children: ComponentChildren;
}): JSX.Element {
  if (summary.reports === 0) {
    return (
      <div class="card stack">
        <h2>{title}</h2>
        <p class="muted">{own.none}</p>
      </div>
    );
  }
  return (
    <>
      {summary.truncated && <Notice tone="warning">{own.truncated}</Notice>}
      <Chart
        label={title}
        series={RESULTS.map((key) => ({ key, label: `${own[key]} (${count(summary[key])})` }))}
        buckets={summary.days}
        time={(at) => formatTime(at, { month: "short", day: "numeric", timeZone: "UTC" })}
      />
      {children}
      <Table
        label={`${title}: ${own.reporter}`}
        rows={summary.reporters}
        columns={[
          { title: own.reporter, cell: (row) => row.organization },
          { title: text.reports, kind: "number", cell: (row) => count(row.reports) },
          ...results(),
        ]}
      />
    </>
  );
}

export function Reports(): JSX.Element {
  const query = { domain: filters().domain, since: since(period(DAYS)) };
  const dmarc = useGet<DmarcSummary>(["reports", "dmarc"], query);
  const tls = useGet<TlsSummary>(["reports", "tls"], query);
  return (
    <Page title={text.reports} actions={<Period choices={DAYS} />} least="read-only">
      <Filters fields={{ domain: text.domain }} />
      <Await value={dmarc}>
        {(summary) => (
          <Summary title={own.dmarc} summary={summary}>
            <Table
              label={own.source}
              rows={summary.sources}
              columns={[
                { title: own.source, cell: (row) => row.sourceIp },
                { title: text.domain, cell: (row) => row.headerFrom },
                { title: "DKIM", kind: "number", cell: (row) => count(row.dkimAligned) },
                { title: "SPF", kind: "number", cell: (row) => count(row.spfAligned) },
                ...results(),
              ]}
            />
          </Summary>
        )}
      </Await>
      <Await value={tls}>
        {(summary) => (
          <Summary title={own.tls} summary={summary}>
            {summary.failures.length > 0 && (
              <Table
                label={own.failure}
                rows={summary.failures}
                columns={[
                  { title: own.failure, cell: (row) => [row.resultType, row.reason].filter(Boolean).join(": ") },
                  { title: own.host, cell: (row) => row.receivingHost },
                  { title: own.source, cell: (row) => row.sendingIp },
                  { title: own.sessions, kind: "number", cell: (row) => count(row.count) },
                ]}
              />
            )}
          </Summary>
        )}
      </Await>
    </Page>
  );
}
