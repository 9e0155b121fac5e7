//! Each report with its rows.

use postino_proto::store::v1::{DmarcRow, Report, ReportKind, ReportedResult, TlsFailureRow};
use serde_json::{Value, json};

use crate::output;

const DMARC: [&str; 9] = [
    "source",
    "count",
    "header_from",
    "disposition",
    "dkim_aligned",
    "spf_aligned",
    "reason",
    "dkim",
    "spf",
];
const TLS: [&str; 6] = ["result", "count", "source", "mx", "mx_ip", "reason"];

pub(super) fn print(mut reports: Vec<Report>, json: bool) {
    reports.sort_by_key(|report| report.begin_ms);
    if json {
        return output::rows(true, &[], &reports.iter().map(object).collect::<Vec<_>>());
    }
    for report in &reports {
        let Report {
            domain,
            organization,
            queue_id,
            ..
        } = report;
        let (begin, end) = (output::time(report.begin_ms), output::time(report.end_ms));
        let heading = match kind(report) {
            "unreadable" => format!("{domain}: message {queue_id} at {end}: {}", report.error),
            kind => format!(
                "{domain}: {kind} report {} by {organization}, {begin} to {end}, \
                 policy {}: {} pass, {} fail",
                report.report_id, report.policy, report.passed, report.failed,
            ),
        };
        output::line(&output::harmless(&heading));
        let columns: &[&str] = if report.tls.is_empty() { &DMARC } else { &TLS };
        let rows = rows(report, |it| {
            let selector = if it.selector.is_empty() { "" } else { "/" };
            format!("{}{selector}{}={}", it.domain, it.selector, it.result).into()
        });
        if !rows.is_empty() {
            output::rows(false, columns, &rows);
        }
        output::line(&"");
    }
}

fn kind(report: &Report) -> &'static str {
    match report.kind() {
        ReportKind::Dmarc => "dmarc",
        ReportKind::Tls => "tls",
        ReportKind::Unreadable | ReportKind::Unspecified => "unreadable",
    }
}

fn object(report: &Report) -> Value {
    json!({
        "kind": kind(report),
        "domain": report.domain,
        "reporter": report.organization,
        "contact": report.contact,
        "id": report.report_id,
        "begin": output::time(report.begin_ms),
        "end": output::time(report.end_ms),
        "network": report.network,
        "queue_id": report.queue_id,
        "policy": report.policy,
        "pass": report.passed,
        "fail": report.failed,
        "error": report.error,
        "rows": rows(report, |it| {
            json!({ "domain": it.domain, "selector": it.selector, "result": it.result })
        }),
    })
}

fn rows(report: &Report, result: fn(&ReportedResult) -> Value) -> Vec<Value> {
    let dmarc = |row: &DmarcRow| {
        json!({
            "source": row.source_ip,
            "count": row.count,
            "header_from": row.header_from,
            "envelope_from": row.envelope_from,
            "disposition": row.disposition,
            "dkim_aligned": row.dkim_aligned,
            "spf_aligned": row.spf_aligned,
            "reason": row.reason,
            "dkim": row.dkim.iter().map(result).collect::<Vec<_>>(),
            "spf": row.spf.iter().map(result).collect::<Vec<_>>(),
        })
    };
    let tls = |row: &TlsFailureRow| {
        json!({
            "result": row.result_type,
            "count": row.count,
            "source": row.sending_ip,
            "mx": row.receiving_host,
            "mx_ip": row.receiving_ip,
            "reason": row.reason,
        })
    };
    let rows = report.dmarc.iter().map(dmarc);
    rows.chain(report.tls.iter().map(tls)).collect()
}
