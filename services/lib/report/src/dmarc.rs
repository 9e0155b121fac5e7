//! The XML of a DMARC aggregate report (RFC 7489 appendix C).

use std::collections::BTreeMap;
use std::net::IpAddr;

use quick_xml::escape::escape;
use serde::{Deserialize, Serialize};

use crate::read::MAX_FILES;
use crate::xml::{Document, repair};
use crate::{Metadata, ReadError, Report, clean, values};

const MAX_RECORDS: usize = 50_000;
/// DKIM results, and SPF results, that are kept of one record.
const MAX_RESULTS: usize = 4;

/// The published policy.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the tags of RFC 7489 section 6.3")]
pub struct Policy {
    pub adkim: String,
    pub aspf: String,
    pub p: String,
    pub sp: String,
    pub pct: String,
}

/// Messages with the same source and results.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the elements of RFC 7489 appendix C")]
pub struct Row {
    pub source_ip: String,
    pub header_from: String,
    pub envelope_from: String,
    pub disposition: String,
    pub dkim_aligned: bool,
    pub spf_aligned: bool,
    pub reason: String,
    pub dkim: Vec<AuthResult>,
    pub spf: Vec<AuthResult>,
}

/// A DKIM or SPF result before alignment.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the elements of RFC 7489 appendix C")]
pub struct AuthResult {
    pub domain: String,
    pub selector: String,
    pub result: String,
}

#[derive(Default)]
struct Parsed {
    metadata: Metadata,
    policy: Policy,
    rows: BTreeMap<Row, u64>,
    records: usize,
    row: Row,
    count: Option<u64>,
    result: AuthResult,
}

fn number(name: &str, text: &str) -> Result<u64, ReadError> {
    values::number(text)
        .ok_or_else(|| ReadError::invalid(format!("{name} is not a number: {text:?}")))
}

fn time(name: &str, text: &str) -> Result<u64, ReadError> {
    values::seconds(text)
        .ok_or_else(|| ReadError::invalid(format!("{name} is not a time: {text:?}")))
}

impl Parsed {
    /// Takes an element that has ended. `path` starts below the root.
    fn take(&mut self, path: &[&str], text: &str) -> Result<(), ReadError> {
        let text = clean(text);
        let word = text.to_ascii_lowercase();
        match path {
            ["report_metadata", "org_name"] => self.metadata.organization = text,
            ["report_metadata", "email"] => self.metadata.contact = text,
            ["report_metadata", "report_id"] => self.metadata.id = text,
            ["report_metadata", "date_range", "begin"] => {
                self.metadata.begin = time("begin", &text)?;
            }
            ["report_metadata", "date_range", "end"] => self.metadata.end = time("end", &text)?,
            ["policy_published", "domain"] => self.metadata.domain = word,
            ["policy_published", "adkim"] => self.policy.adkim = word,
            ["policy_published", "aspf"] => self.policy.aspf = word,
            ["policy_published", "p"] => self.policy.p = word,
            ["policy_published", "sp"] => self.policy.sp = word,
            ["policy_published", "pct"] => self.policy.pct = word,
            ["record"] => self.end_record()?,
            // Some reporters send an empty record for a day without mail.
            ["record", "row", "count"] if text.is_empty() => self.count = Some(0),
            ["record", "row", "count"] => self.count = Some(number("count", &text)?),
            ["record", rest @ ..] => self.take_of_record(rest, word),
            _ => {}
        }
        Ok(())
    }

    fn take_of_record(&mut self, path: &[&str], word: String) {
        let row = &mut self.row;
        match path {
            ["row", "source_ip"] => {
                let ip = word.parse::<IpAddr>();
                row.source_ip = ip.map_or(word, |ip| ip.to_canonical().to_string());
            }
            ["row", "policy_evaluated", "disposition"] => row.disposition = word,
            ["row", "policy_evaluated", "dkim"] => row.dkim_aligned = word == "pass",
            ["row", "policy_evaluated", "spf"] => row.spf_aligned = word == "pass",
            ["row", "policy_evaluated", "reason", "type"] => row.reason = word,
            ["identifiers", "header_from"] => row.header_from = word,
            ["identifiers", "envelope_from"] => row.envelope_from = word,
            ["auth_results", _, "domain"] => self.result.domain = word,
            ["auth_results", _, "selector"] => self.result.selector = word,
            ["auth_results", _, "result"] => self.result.result = word,
            ["auth_results", method] => {
                let result = std::mem::take(&mut self.result);
                let results = match *method {
                    "dkim" => &mut row.dkim,
                    "spf" => &mut row.spf,
                    _ => return,
                };
                if results.len() < MAX_RESULTS && !result.result.is_empty() {
                    results.push(result);
                }
            }
            _ => {}
        }
    }

    fn end_record(&mut self) -> Result<(), ReadError> {
        self.records += 1;
        if self.records > MAX_RECORDS {
            return Err(ReadError::invalid(format!("over {MAX_RECORDS} records")));
        }
        let row = std::mem::take(&mut self.row);
        let count = self.count.take();
        let count = count.ok_or_else(|| ReadError::invalid("a record has no count"))?;
        if count > 0 {
            let sum = self.rows.entry(row).or_default();
            *sum = sum.saturating_add(count);
        }
        Ok(())
    }

    fn finish(self) -> Report {
        Report::Dmarc(self.metadata, self.policy, self.rows.into_iter().collect())
    }
}

/// The reports of a file: usually one.
pub(crate) fn parse(xml: &str) -> Result<Vec<Report>, ReadError> {
    let xml = repair(xml);
    let (mut document, mut reports) = (Document::new(&xml), Vec::new());
    let mut records = 0;
    while reports.len() <= MAX_FILES && document.find_report() {
        let mut parsed = Parsed {
            records,
            ..Parsed::default()
        };
        document.read_report(&mut |path, text| parsed.take(path, text))?;
        records = parsed.records;
        reports.push(parsed.finish());
    }
    Ok(reports)
}

fn element(name: &str, text: &str) -> String {
    format!("<{name}>{}</{name}>", escape(clean(text)))
}

fn parent(name: &str, children: &[String]) -> String {
    format!("<{name}>{}</{name}>\n", children.concat())
}

/// The XML of a report. If the policy changed during the period, it has that of the largest row.
pub fn write(metadata: &Metadata, rows: &BTreeMap<(Policy, Row), u64>) -> Vec<u8> {
    let largest = rows.iter().max_by_key(|(_, count)| **count);
    let policy = largest.map_or_else(Policy::default, |((policy, _), _)| policy.clone());
    let range = [
        element("begin", &metadata.begin.to_string()),
        element("end", &metadata.end.to_string()),
    ];
    let about = [
        element("org_name", &metadata.organization),
        element("email", &metadata.contact),
        element("report_id", &metadata.id),
        parent("date_range", &range),
    ];
    let published = [
        element("domain", &metadata.domain),
        element("adkim", &policy.adkim),
        element("aspf", &policy.aspf),
        element("p", &policy.p),
        element("sp", &policy.sp),
        element("pct", &policy.pct),
    ];
    let mut all = vec![
        element("version", "1.0"),
        parent("report_metadata", &about),
        parent("policy_published", &published),
    ];
    all.extend(rows.iter().map(|((_, row), count)| record(row, *count)));
    let declaration = r#"<?xml version="1.0" encoding="UTF-8"?>"#;
    format!("{declaration}\n{}", parent("feedback", &all)).into_bytes()
}

fn record(row: &Row, count: u64) -> String {
    let result = |aligned| if aligned { "pass" } else { "fail" };
    let mut evaluated = vec![
        element("disposition", &row.disposition),
        element("dkim", result(row.dkim_aligned)),
        element("spf", result(row.spf_aligned)),
    ];
    if !row.reason.is_empty() {
        evaluated.push(parent("reason", &[element("type", &row.reason)]));
    }
    let counted = [
        element("source_ip", &row.source_ip),
        element("count", &count.to_string()),
        parent("policy_evaluated", &evaluated),
    ];
    let identifiers = [
        element("envelope_from", &row.envelope_from),
        element("header_from", &row.header_from),
    ];
    let method = |name, detail, auth: &AuthResult| {
        let domain = element("domain", &auth.domain);
        parent(name, &[domain, detail, element("result", &auth.result)])
    };
    let dkim = row.dkim.iter();
    let dkim = dkim.map(|auth| method("dkim", element("selector", &auth.selector), auth));
    let scope = match row.envelope_from.is_empty() {
        true => "helo",
        false => "mfrom",
    };
    let spf = row.spf.iter();
    let spf = spf.map(|auth| method("spf", element("scope", scope), auth));
    let children = [
        parent("row", &counted),
        parent("identifiers", &identifiers),
        parent("auth_results", &dkim.chain(spf).collect::<Vec<_>>()),
    ];
    parent("record", &children)
}
