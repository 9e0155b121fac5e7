//! The limits of domains, in the control group, from feature level 10.
//!
//! | key                   | value                                     |
//! |-----------------------|-------------------------------------------|
//! | Directory 144, domain | `DomainLimits`                            |
//! | Directory 145, domain | `DomainUsage` of a domain that has limits |

use postino_proto::store::v1::{DomainLimits, DomainUsage};
use postino_store_db::{DbError, Family, Key, Space};

use super::{Range, Rows, directory};

pub const LIMITS: u8 = 144;
pub const USAGE: u8 = 145;

pub fn limits_key(space: Space, domain: &str) -> Key {
    space.key().u8(LIMITS).text(domain)
}

pub fn usage_key(space: Space, domain: &str) -> Key {
    space.key().u8(USAGE).text(domain)
}

/// The limits of a domain and its usage; `None` if it has no limits.
pub fn find(
    rows: &impl Rows,
    space: Space,
    domain: &str,
) -> Result<Option<(DomainLimits, DomainUsage)>, DbError> {
    let Some(limits) = rows.row(Family::Directory, limits_key(space, domain))? else {
        return Ok(None);
    };
    let usage = rows.row(Family::Directory, usage_key(space, domain))?;
    Ok(Some((limits, usage.unwrap_or_default())))
}

/// The domains that have limits.
pub fn domains(rows: &impl Rows, space: Space) -> Result<Vec<String>, DbError> {
    let range = Range::prefix(space.key().u8(LIMITS));
    let found = rows.page(Family::Directory, &range, usize::MAX)?;
    let names = found
        .iter()
        .map(|(key, _)| directory::parse_domain(space, key));
    names.collect()
}

/// Whether a domain's limits allow this quota, of which 0 is none.
pub fn allows_quota(limits: &DomainLimits, octets: u64) -> bool {
    limits.quota_octets == 0 || (1..=limits.quota_octets).contains(&octets)
}
