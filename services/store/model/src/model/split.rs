//! Split domains, from feature level 10. The cluster record `split/DOMAIN` has the key of a domain's loop marks.

use postino_proto::store::v1::{RecordKind, SplitDomain};
use postino_store_db::{DbError, Space};

use super::{Rows, records};

pub fn record_key(domain: &str) -> String {
    format!("split/{domain}")
}

/// `None` unless the folded domain is split.
pub fn find(rows: &impl Rows, space: Space, domain: &str) -> Result<Option<SplitDomain>, DbError> {
    let key = record_key(domain);
    let record = records::find(rows, space, (RecordKind::Cluster, &key), 0)?;
    Ok(record.map(|record| SplitDomain {
        domain: domain.to_owned(),
        key: record.value,
    }))
}

/// The same, or else the split domain that it is an alias of.
pub fn covering(
    rows: &impl Rows,
    space: Space,
    (domain, alias_of): (&str, &str),
) -> Result<Option<SplitDomain>, DbError> {
    match find(rows, space, domain)? {
        None if !alias_of.is_empty() => find(rows, space, alias_of),
        own => Ok(own),
    }
}
