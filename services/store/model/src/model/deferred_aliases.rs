//! Aliases that an import has removed, and whose mail is deferred; from feature level 14.
//!
//! The cluster record `deferred-alias/DOMAIN/LOCAL_PART` expires when the deferral ends. The local part is
//! folded, and empty for a catch-all. The address itself is free, and only routing acts on the record.

use postino_proto::store::v1::{DeferredAlias, Record, RecordKind};
use postino_store_db::{DbError, Space};

use super::targets::{self, Referrer};
use super::{Rows, addresses, directory, records};

/// The start of each record's key.
pub const PREFIX: &str = "deferred-alias/";
/// The most gone targets of an alias that one lookup checks.
const GONE_TARGETS: usize = 16;

/// The key of the record for a domain and a folded local part.
pub fn record_key((domain, local_part): (&str, &str)) -> String {
    format!("{PREFIX}{domain}/{local_part}")
}

/// The deferral of exactly this name, even if it has expired.
pub fn own(
    rows: &impl Rows,
    space: Space,
    name: (&str, &str),
) -> Result<Option<DeferredAlias>, DbError> {
    let key = record_key(name);
    let record = records::find(rows, space, (RecordKind::Cluster, &key), 0)?;
    Ok(record.map(|record| DeferredAlias {
        address: format!("{}@{}", name.1, name.0),
        until_ms: record.expires_ms,
    }))
}

/// The latest deferral that applies to a name: its own, one through a domain alias, or that of a target which
/// an alias without live targets has lost. It may have expired: clients cache the answer, so they compare the time.
pub fn covering(
    rows: &impl Rows,
    space: Space,
    (domain, local_part): (&str, &str),
) -> Result<Option<DeferredAlias>, DbError> {
    let mut found: Vec<DeferredAlias> = Vec::new();
    for domain in with_lenders(rows, space, domain)? {
        let name = (domain.as_str(), local_part);
        match directory::find_address(rows, space, name.0, name.1)? {
            None => found.extend(own(rows, space, name)?),
            Some(row) if row.account == 0 && row.targets.is_empty() => {
                found.extend(of_gone_targets(rows, space, name)?);
                break;
            }
            Some(_) => return Ok(None),
        }
    }
    Ok(found.into_iter().max_by_key(|it| it.until_ms))
}

fn with_lenders(rows: &impl Rows, space: Space, domain: &str) -> Result<Vec<String>, DbError> {
    let mut domains = vec![domain.to_owned()];
    domains.extend(addresses::lenders_of(rows, space, domain)?);
    Ok(domains)
}

fn of_gone_targets(
    rows: &impl Rows,
    space: Space,
    alias: (&str, &str),
) -> Result<Vec<DeferredAlias>, DbError> {
    let gone = targets::gone(rows, space, &Referrer::alias(alias))?.targets;
    // The targets that were lost last come last.
    let removed = gone.iter().rev().filter(|it| it.through_alias);
    let names = removed.filter_map(|it| targets::name_of(&it.address));
    let mut found = Vec::new();
    for (domain, local_part) in names.take(GONE_TARGETS) {
        for domain in with_lenders(rows, space, &domain)? {
            for form in [local_part.as_str(), targets::untagged(&local_part)] {
                found.extend(own(rows, space, (&domain, form))?);
            }
        }
    }
    Ok(found)
}

/// A page of a domain's deferrals that last beyond `now_ms`, each with its local part as the key. `after` is a
/// local part. The second value is the next `after`, or `None` on the last page.
pub fn page(
    rows: &impl Rows,
    space: Space,
    domain: &str,
    after: Option<&str>,
    now_ms: u64,
) -> Result<(Vec<Record>, Option<String>), DbError> {
    let prefix = record_key((domain, ""));
    let after = after.map(|it| record_key((domain, it))).unwrap_or_default();
    let (mut found, next) =
        records::page(rows, space, (RecordKind::Cluster, &prefix), &after, now_ms)?;
    for record in &mut found {
        record.key.replace_range(..prefix.len(), "");
    }
    Ok((found, next.strip_prefix(&prefix).map(str::to_owned)))
}
