//! How domains send, from feature level 13. The cluster record `sending/DOMAIN` has a `DomainSending`.

use postino_proto::store::v1::{DomainSending, RecordKind};
use postino_store_db::{DbError, Space};

use super::{Rows, decode, records};

const PREFIX: &str = "sending/";

pub fn record_key(domain: &str) -> String {
    format!("{PREFIX}{domain}")
}

/// The state of a folded domain. Most domains have the default, and no record.
pub fn find(rows: &impl Rows, space: Space, domain: &str) -> Result<DomainSending, DbError> {
    let key = record_key(domain);
    match records::find(rows, space, (RecordKind::Cluster, &key), 0)? {
        Some(record) => decode(record.value),
        None => Ok(DomainSending::default()),
    }
}

/// The same, together with the state of the domain that it is an alias of.
pub fn covering(
    rows: &impl Rows,
    space: Space,
    (domain, alias_of): (&str, &str),
) -> Result<DomainSending, DbError> {
    let mut own = find(rows, space, domain)?;
    if !alias_of.is_empty() {
        let target = find(rows, space, alias_of)?;
        own.send_only |= target.send_only;
        own.senders.extend(target.senders);
    }
    Ok(own)
}

/// The domains that have a record.
pub fn domains(rows: &impl Rows, space: Space) -> Result<Vec<String>, DbError> {
    let (mut all, mut after) = (Vec::new(), String::new());
    loop {
        let (page, next) = records::page(rows, space, (RecordKind::Cluster, PREFIX), &after, 0)?;
        let names = page.iter().filter_map(|it| it.key.strip_prefix(PREFIX));
        all.extend(names.map(str::to_owned));
        if next.is_empty() {
            return Ok(all);
        }
        after = next;
    }
}
