//! The JSON of a TLS report (RFC 8460 section 4.4).

use std::collections::BTreeMap;

use jiff::Timestamp;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::{Value, json};

use crate::{Metadata, ReadError, Report, clean, values};

/// Policy domains in one report.
const MAX_DOMAINS: usize = 16;
/// Objects and arrays in one report. Each may become a row that is far larger than its JSON.
const MAX_VALUES: usize = 50_000;
/// Members and array elements in one report, for the same reason.
const MAX_MEMBERS: usize = 10 * MAX_VALUES;

/// The sessions under one policy.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[expect(missing_docs, reason = "the members of RFC 8460 section 4.4")]
pub struct PolicyResult {
    pub policy: Policy,
    pub summary: Summary,
    #[serde(default, deserialize_with = "nullable")]
    pub failure_details: Vec<Failure>,
}

/// Which policy applied.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[expect(missing_docs, reason = "the members of RFC 8460 section 4.4")]
pub struct Policy {
    #[serde(default, deserialize_with = "text")]
    pub policy_type: String,
    #[serde(default, deserialize_with = "text")]
    pub policy_domain: String,
}

/// Session counts.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[expect(missing_docs, reason = "the members of RFC 8460 section 4.4")]
pub struct Summary {
    #[serde(default, deserialize_with = "count")]
    pub total_successful_session_count: u64,
    #[serde(default, deserialize_with = "count")]
    pub total_failure_session_count: u64,
}

/// Sessions that failed in the same way.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[expect(missing_docs, reason = "the members of RFC 8460 section 4.4")]
pub struct Failure {
    #[serde(default, deserialize_with = "text")]
    pub result_type: String,
    #[serde(default, deserialize_with = "text")]
    pub sending_mta_ip: String,
    #[serde(default, deserialize_with = "text")]
    pub receiving_mx_hostname: String,
    #[serde(default, deserialize_with = "text")]
    pub receiving_ip: String,
    #[serde(default, deserialize_with = "text")]
    pub failure_reason_code: String,
    #[serde(default, deserialize_with = "count")]
    pub failed_session_count: u64,
}

#[derive(Deserialize)]
#[serde(rename_all = "kebab-case")]
struct Document {
    #[serde(default, deserialize_with = "text")]
    organization_name: String,
    date_range: DateRange,
    #[serde(default, deserialize_with = "text")]
    contact_info: String,
    #[serde(default, deserialize_with = "text")]
    report_id: String,
    #[serde(deserialize_with = "nullable")]
    policies: Vec<PolicyResult>,
}

#[derive(Deserialize)]
#[serde(rename_all = "kebab-case")]
struct DateRange {
    #[serde(deserialize_with = "text")]
    start_datetime: String,
    #[serde(deserialize_with = "text")]
    end_datetime: String,
}

fn nullable<'de, D: Deserializer<'de>, T: Deserialize<'de> + Default>(
    deserializer: D,
) -> Result<T, D::Error> {
    Option::<T>::deserialize(deserializer).map(Option::unwrap_or_default)
}

/// A string or a number, or the first in an array. Other values are empty.
fn text<'de, D: Deserializer<'de>>(deserializer: D) -> Result<String, D::Error> {
    let value = Value::deserialize(deserializer)?;
    Ok(match value.get(0).unwrap_or(&value) {
        Value::String(text) => clean(text),
        Value::Number(number) => number.to_string(),
        _ => String::new(),
    })
}

fn count<'de, D: Deserializer<'de>>(deserializer: D) -> Result<u64, D::Error> {
    match text(deserializer)?.as_str() {
        "" => Ok(0),
        text => values::number(text).ok_or_else(|| D::Error::custom("a count is not a number")),
    }
}

fn seconds(text: &str) -> Result<u64, ReadError> {
    values::seconds(text)
        .ok_or_else(|| ReadError::invalid(format!("not an RFC 3339 time: {text:?}")))
}

/// One report for each policy domain. Policies without one belong to the `announced` domain.
pub(crate) fn parse(json: &str, announced: &str) -> Result<Vec<Report>, ReadError> {
    if !json.contains("\"policies\"") {
        return Err(ReadError::NotAReport);
    }
    if json
        .bytes()
        .filter(|byte| matches!(byte, b'{' | b'['))
        .count()
        > MAX_VALUES
    {
        return Err(ReadError::invalid(format!("over {MAX_VALUES} objects")));
    }
    if json.bytes().filter(|byte| *byte == b',').count() > MAX_MEMBERS {
        return Err(ReadError::invalid(format!("over {MAX_MEMBERS} values")));
    }
    let document: Document = serde_json::from_str(json)
        .map_err(|error| ReadError::invalid(format!("invalid JSON: {error}")))?;
    let metadata = Metadata {
        domain: String::new(),
        organization: document.organization_name,
        contact: document.contact_info,
        id: document.report_id,
        begin: seconds(&document.date_range.start_datetime)?,
        end: seconds(&document.date_range.end_datetime)?,
    };
    let mut domains: BTreeMap<String, Vec<PolicyResult>> = BTreeMap::new();
    for result in document.policies {
        let domain = match result.policy.policy_domain.trim_end_matches('.') {
            "" => announced,
            named => named,
        };
        domains
            .entry(domain.to_ascii_lowercase())
            .or_default()
            .push(result);
    }
    if domains.is_empty() {
        domains.insert(announced.to_owned(), Vec::new());
    }
    if domains.len() > MAX_DOMAINS {
        let why = format!("the report has over {MAX_DOMAINS} policy domains");
        return Err(ReadError::invalid(why));
    }
    let report = |(domain, results)| {
        let metadata = metadata.clone();
        Report::Tls(Metadata { domain, ..metadata }, results)
    };
    Ok(domains.into_iter().map(report).collect())
}

/// How one of our sessions ended.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Session {
    /// "tlsa", "sts" or "no-policy-found".
    pub policy_type: String,
    /// The TLSA records, or the lines of the MTA-STS policy.
    pub policy: Vec<String>,
    /// `None` if TLS was established.
    pub failure: Option<SessionFailure>,
}

/// Why and where TLS failed.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct SessionFailure {
    /// RFC 8460 section 4.3.
    pub result_type: String,
    /// The MX host.
    pub host: String,
    /// Its address.
    pub ip: String,
}

/// The JSON of a report.
pub fn write(metadata: &Metadata, sessions: &BTreeMap<Session, u64>) -> Vec<u8> {
    let all: Vec<(&Session, &u64)> = sessions.iter().collect();
    let groups =
        all.chunk_by(|a, b| a.0.policy_type == b.0.policy_type && a.0.policy == b.0.policy);
    let policies: Vec<Value> = groups.map(|group| policy(metadata, group)).collect();
    let time = |seconds: u64| {
        let time = Timestamp::from_second(seconds.cast_signed());
        time.unwrap_or_default().to_string()
    };
    let document = json!({
        "organization-name": metadata.organization,
        "date-range": { "start-datetime": time(metadata.begin), "end-datetime": time(metadata.end) },
        "contact-info": metadata.contact,
        "report-id": metadata.id,
        "policies": policies,
    });
    document.to_string().into_bytes()
}

fn policy(metadata: &Metadata, sessions: &[(&Session, &u64)]) -> Value {
    let (mut successful, mut failed, mut details) = (0_u64, 0_u64, Vec::new());
    for (session, count) in sessions {
        let Some(failure) = &session.failure else {
            successful = successful.saturating_add(**count);
            continue;
        };
        failed = failed.saturating_add(**count);
        details.push(json!({
            "result-type": failure.result_type,
            "receiving-mx-hostname": failure.host,
            "receiving-ip": failure.ip,
            "failed-session-count": count,
        }));
    }
    let first = sessions[0].0;
    let mut policy = json!({ "policy-type": first.policy_type, "policy-domain": metadata.domain });
    if !first.policy.is_empty() {
        policy["policy-string"] = json!(first.policy);
    }
    let lines = first.policy.iter();
    let hosts: Vec<&str> = lines.filter_map(|line| line.strip_prefix("mx: ")).collect();
    if !hosts.is_empty() {
        policy["mx-host"] = json!(hosts);
    }
    json!({
        "policy": policy,
        "summary": {
            "total-successful-session-count": successful,
            "total-failure-session-count": failed,
        },
        "failure-details": details,
    })
}
