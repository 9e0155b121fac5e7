//! The DNS queries that an evaluation makes.

use std::net::IpAddr;
use std::pin::Pin;

/// The longest name in text form, without the final dot (RFC 1035 section 2.3.4).
pub(crate) const MAX_NAME: usize = 253;
const MAX_LABEL: usize = 63;

/// The type of a query.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[expect(missing_docs, reason = "the types of RFC 1035 and RFC 3596")]
pub enum RecordType {
    A,
    Aaaa,
    Mx,
    Ptr,
    Txt,
}

/// One record of an answer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RecordData {
    /// An A or AAAA record.
    Address(IpAddr),
    /// The host of an MX or PTR record, without escapes or the final dot.
    Host(String),
    /// The joined strings of a TXT record. Invalid UTF-8 is replaced.
    Text(String),
}

/// The answer to a query.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Answer {
    /// The name exists. The list is empty if it has no records of the type.
    Records(Vec<RecordData>),
    /// NXDOMAIN.
    NoName,
}

/// A timeout, or a response code other than NOERROR and NXDOMAIN. It is temporary.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("a DNS query failed")]
pub struct DnsFailure;

/// A query in progress.
pub type Lookup<'a> = Pin<Box<dyn Future<Output = Result<Answer, DnsFailure>> + Send + 'a>>;

/// A resolver that follows CNAME records.
pub trait Dns: Sync {
    /// `name` is absolute, has no final dot, and is within the length limits. It has no escapes: a
    /// label may contain any ASCII character except the dot.
    fn lookup<'a>(&'a self, name: &'a str, kind: RecordType) -> Lookup<'a>;
}

/// Whether a query can be made for this name.
pub(crate) fn is_name(name: &str) -> bool {
    let is_label = |label: &str| (1..=MAX_LABEL).contains(&label.len());
    name.len() <= MAX_NAME && name.is_ascii() && name.split('.').all(is_label)
}

/// Whether `name` is `parent` or a name below it.
pub(crate) fn is_within(name: &str, parent: &str) -> bool {
    let mut labels = name.rsplit('.');
    let matches = |label| {
        labels
            .next()
            .is_some_and(|it| it.eq_ignore_ascii_case(label))
    };
    parent.rsplit('.').all(matches)
}

/// The records at a name. An invalid name has none.
pub(crate) async fn records(
    dns: &dyn Dns,
    name: &str,
    kind: RecordType,
) -> Result<Vec<RecordData>, DnsFailure> {
    if !is_name(name) {
        return Ok(Vec::new());
    }
    Ok(match dns.lookup(name, kind).await? {
        Answer::Records(records) => records,
        Answer::NoName => Vec::new(),
    })
}

/// The TXT records at a name. An invalid name has none.
pub async fn txt(dns: &dyn Dns, name: &str) -> Result<Vec<String>, DnsFailure> {
    let found = records(dns, name, RecordType::Txt).await?.into_iter();
    let texts = found.filter_map(|record| match record {
        RecordData::Text(text) => Some(text),
        _ => None,
    });
    Ok(texts.collect())
}
