//! Forwarding to outside addresses, as the rows of shard 0 decide it.
//!
//! An address is outside if its domain is not hosted, or belongs to another organisation.

use postino_proto::admin::v1::DomainScripts;
use postino_proto::store::v1::{Forward, RecordKind};
use postino_store_db::{DbError, Family, Space};
use postino_store_state::model::{Rows, directory, organisations, records};
use prost::Message;

use crate::names;

/// Why an outside address gets no mail from a script or from forwarding.
pub const FORBIDDEN: &str = "the domain forbids forwarding to outside addresses";
/// Why an outside address gets no mail from an account's own scripts.
pub const DISABLED: &str = "the account is disabled";

/// Whether `target` is outside for the folded `domain`. Text that is no address counts as outside.
pub fn is_outside(
    rows: &impl Rows,
    space: Space,
    domain: &str,
    target: &str,
) -> Result<bool, DbError> {
    let Ok(target) = names::address(target) else {
        return Ok(true);
    };
    let hosted = rows.get(Family::Directory, directory::domain(space, &target.domain))?;
    Ok(hosted.is_none() || !organisations::may_share(rows, space, domain, &target.domain)?)
}

/// Whether a folded domain forbids forwarding to outside addresses.
pub fn is_forbidden(rows: &impl Rows, space: Space, domain: &str) -> Result<bool, DbError> {
    let record = records::find(rows, space, (RecordKind::Sieve, domain), 0)?;
    let scripts = DomainScripts::decode(record.unwrap_or_default().value);
    Ok(scripts.map_err(DbError::corrupt)?.outside_forbidden)
}

/// The part of an account's forwarding that its domain allows. If a target is left out, the account keeps
/// a copy.
pub fn allowed(
    rows: &impl Rows,
    space: Space,
    domain: &str,
    forward: Option<Forward>,
) -> Result<Option<Forward>, DbError> {
    let Some(mut forward) = forward else {
        return Ok(None);
    };
    if !is_forbidden(rows, space, domain)? {
        return Ok(Some(forward));
    }
    for target in std::mem::take(&mut forward.targets) {
        match is_outside(rows, space, domain, &target)? {
            true => forward.no_copy = false,
            false => forward.targets.push(target),
        }
    }
    Ok(Some(forward).filter(|it| !it.targets.is_empty()))
}
