//! Finds accounts and groups on shard 0, by id or by address.

use postino_proto::store::v1::{AccountState, PrincipalEntry};
use postino_store_cluster::shards::broken;
use postino_store_db::{DbError, Family, Space};
use postino_store_state::model::directory::{self, DomainRow};
use postino_store_state::model::{Rows, groups};
use tonic::Status;

use super::lookup::account_entry;
use super::names::address;

/// The most aliases that are followed from one address.
const MAX_ALIASES: usize = 8;

/// The active account or the group with this id.
pub fn find(rows: &impl Rows, space: Space, id: u64) -> Result<Option<PrincipalEntry>, DbError> {
    if let Some(account) = account_entry(rows, space, id)? {
        let is_active = account.state() == AccountState::Active;
        return Ok(is_active.then_some(PrincipalEntry {
            id,
            address: account.address,
            name: account.name,
            is_group: false,
            shard: account.shard,
            shared: account.shared,
            room: account.room,
            without_address: false,
            waits: !account.old_address.is_empty(),
        }));
    }
    Ok(groups::find(rows, space, id)?.map(|group| PrincipalEntry {
        id,
        address: group.address,
        name: group.name,
        is_group: true,
        without_address: group.without_address,
        ..PrincipalEntry::default()
    }))
}

/// The active account or the group at an address. Follows domain aliases and aliases with one target,
/// such as a rename leaves.
pub fn at(rows: &impl Rows, space: Space, text: &str) -> Result<Option<PrincipalEntry>, Status> {
    let mut name = address(text)?;
    for _ in 0..=MAX_ALIASES {
        let row = directory::find_address(rows, space, &name.domain, &name.local_part);
        match row.map_err(broken)? {
            Some(row) if row.account != 0 => return find(rows, space, row.account).map_err(broken),
            Some(row) if row.targets.len() == 1 => name = address(&row.targets[0])?,
            Some(_) => break,
            None => {
                let key = directory::domain(space, &name.domain);
                let domain = rows.row::<DomainRow>(Family::Directory, key);
                match domain.map_err(broken)? {
                    Some(domain) if !domain.alias_of.is_empty() => name.domain = domain.alias_of,
                    _ => break,
                }
            }
        }
    }
    Ok(None)
}
