//! Parsed reports in the form that the store keeps.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use postino_proto::store::v1::{DmarcRow, Report, ReportKind, ReportedResult, TlsFailureRow};
use postino_report::{Metadata, Report as Parsed, clean, dmarc, tls};
use postino_types::Domain;

/// Rows that are sent to the store, so that a report fits one gRPC message.
const MAX_ROWS: usize = 500;

pub(super) fn report(parsed: Parsed) -> Report {
    let mut report = match parsed {
        Parsed::Dmarc(metadata, policy, rows) => of_dmarc(headed(metadata), &policy, rows),
        Parsed::Tls(metadata, results) => of_tls(headed(metadata), results),
    };
    report.dmarc.sort_by_key(|row| Reverse(row.count));
    report.dmarc.truncate(MAX_ROWS);
    report.tls.sort_by_key(|row| Reverse(row.count));
    report.tls.truncate(MAX_ROWS);
    report.dmarc.shrink_to_fit();
    report.tls.shrink_to_fit();
    report
}

/// The entry for a message whose report does not count.
pub(super) fn unreadable(domain: &Domain, queue_id: &str, why: &str) -> Report {
    let now = postino_clock::now_ms();
    Report {
        kind: ReportKind::Unreadable.into(),
        domain: domain.to_string(),
        report_id: queue_id.to_owned(),
        begin_ms: now,
        end_ms: now,
        error: why.to_owned(),
        ..Report::default()
    }
}

fn headed(metadata: Metadata) -> Report {
    Report {
        domain: metadata.domain,
        organization: metadata.organization,
        contact: metadata.contact,
        report_id: metadata.id,
        begin_ms: metadata.begin.saturating_mul(1000),
        end_ms: metadata.end.saturating_mul(1000),
        ..Report::default()
    }
}

fn of_dmarc(mut report: Report, policy: &dmarc::Policy, rows: Vec<(dmarc::Row, u64)>) -> Report {
    report.set_kind(ReportKind::Dmarc);
    let tags = [
        ("p", &policy.p),
        ("sp", &policy.sp),
        ("adkim", &policy.adkim),
        ("aspf", &policy.aspf),
        ("pct", &policy.pct),
    ];
    let tags = tags.iter().filter(|(_, value)| !value.is_empty());
    let tags: Vec<String> = tags.map(|(tag, value)| format!("{tag}={value}")).collect();
    report.policy = tags.join("; ");
    let result = |auth: dmarc::AuthResult| ReportedResult {
        domain: auth.domain,
        selector: auth.selector,
        result: auth.result,
    };
    for (row, count) in rows {
        let sum = match row.dkim_aligned || row.spf_aligned {
            true => &mut report.passed,
            false => &mut report.failed,
        };
        *sum = sum.saturating_add(count);
        report.dmarc.push(DmarcRow {
            count,
            source_ip: row.source_ip,
            header_from: row.header_from,
            envelope_from: row.envelope_from,
            disposition: row.disposition,
            dkim_aligned: row.dkim_aligned,
            spf_aligned: row.spf_aligned,
            reason: row.reason,
            dkim: row.dkim.into_iter().map(result).collect(),
            spf: row.spf.into_iter().map(result).collect(),
        });
    }
    report
}

fn of_tls(mut report: Report, results: Vec<tls::PolicyResult>) -> Report {
    report.set_kind(ReportKind::Tls);
    let mut types = BTreeSet::new();
    for result in results {
        types.insert(result.policy.policy_type);
        let passed = result.summary.total_successful_session_count;
        let failed = result.summary.total_failure_session_count;
        report.passed = report.passed.saturating_add(passed);
        report.failed = report.failed.saturating_add(failed);
        let failures = result.failure_details.into_iter();
        report.tls.extend(failures.map(|failure| TlsFailureRow {
            count: failure.failed_session_count,
            result_type: failure.result_type,
            sending_ip: failure.sending_mta_ip,
            receiving_host: failure.receiving_mx_hostname,
            receiving_ip: failure.receiving_ip,
            reason: failure.failure_reason_code,
        }));
    }
    report.policy = clean(&Vec::from_iter(types).join(" "));
    report
}
