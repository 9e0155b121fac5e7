//! Reports added up: DMARC by source address, TLS by reporter.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use postino_proto::store::v1::{Report, ReportKind};
use serde::Serialize;
use serde_json::{Value, json};

use crate::output;

/// The source of the rows that the store left out.
const OTHERS: &str = "(others)";
const DMARC: [&str; 7] = [
    "domain",
    "source",
    "pass",
    "fail",
    "dkim",
    "spf",
    "reporters",
];
const TLS: [&str; 5] = ["domain", "reporter", "pass", "fail", "failures"];
const UNREADABLE: [&str; 4] = ["domain", "at", "queue_id", "error"];

/// Messages from one address.
#[derive(Default, Serialize)]
struct Source {
    domain: String,
    source: String,
    pass: u64,
    fail: u64,
    /// Messages that passed with alignment.
    dkim: u64,
    spf: u64,
    reporters: BTreeSet<String>,
}

/// Sessions of one reporter.
#[derive(Default, Serialize)]
struct Reporter {
    domain: String,
    reporter: String,
    pass: u64,
    fail: u64,
    failures: BTreeSet<String>,
}

#[derive(Default)]
pub(super) struct Summary {
    dmarc: BTreeMap<(String, String), Source>,
    tls: BTreeMap<(String, String), Reporter>,
    unreadable: Vec<Value>,
}

fn add(sum: &mut u64, count: u64) {
    *sum = sum.saturating_add(count);
}

impl Summary {
    pub(super) fn add(&mut self, report: &Report) {
        match report.kind() {
            ReportKind::Dmarc => self.add_dmarc(report),
            ReportKind::Tls => self.add_tls(report),
            ReportKind::Unreadable | ReportKind::Unspecified => self.unreadable.push(json!({
                "domain": report.domain,
                "at": output::time(report.end_ms),
                "queue_id": report.queue_id,
                "error": report.error,
            })),
        }
    }

    fn source(&mut self, report: &Report, address: &str) -> &mut Source {
        let key = (report.domain.clone(), address.to_owned());
        let source = self.dmarc.entry(key.clone()).or_default();
        (source.domain, source.source) = key;
        source.reporters.insert(report.organization.clone());
        source
    }

    fn add_dmarc(&mut self, report: &Report) {
        let (mut passed, mut failed) = (report.passed, report.failed);
        for row in &report.dmarc {
            let source = self.source(report, &row.source_ip);
            let (sum, rest) = match row.dkim_aligned || row.spf_aligned {
                true => (&mut source.pass, &mut passed),
                false => (&mut source.fail, &mut failed),
            };
            add(sum, row.count);
            *rest = rest.saturating_sub(row.count);
            add(&mut source.dkim, row.count * u64::from(row.dkim_aligned));
            add(&mut source.spf, row.count * u64::from(row.spf_aligned));
        }
        if passed > 0 || failed > 0 || report.dmarc.is_empty() {
            let source = self.source(report, OTHERS);
            add(&mut source.pass, passed);
            add(&mut source.fail, failed);
        }
    }

    fn add_tls(&mut self, report: &Report) {
        let key = (report.domain.clone(), report.organization.clone());
        let reporter = self.tls.entry(key.clone()).or_default();
        (reporter.domain, reporter.reporter) = key;
        add(&mut reporter.pass, report.passed);
        add(&mut reporter.fail, report.failed);
        let types = report.tls.iter().map(|row| row.result_type.clone());
        reporter.failures.extend(types);
    }

    pub(super) fn print(self, json: bool) {
        let mut dmarc = Vec::from_iter(self.dmarc.into_values());
        dmarc
            .sort_by_cached_key(|it| (it.domain.clone(), Reverse(it.pass.saturating_add(it.fail))));
        let tls = Vec::from_iter(self.tls.into_values());
        if json {
            let all = json!({ "dmarc": dmarc, "tls": tls, "unreadable": self.unreadable });
            return output::done(true, "", &all);
        }
        section("DMARC: messages by source", &DMARC, &dmarc);
        section("TLS: sessions by reporter", &TLS, &tls);
        let title = "Not counted: these messages were delivered to the postmaster";
        section(title, &UNREADABLE, &self.unreadable);
    }
}

fn section<T: Serialize>(title: &str, columns: &[&str], rows: &[T]) {
    if !rows.is_empty() {
        output::line(&title);
        output::rows(false, columns, rows);
        output::line(&"");
    }
}
