//! The epoch: a random number that each restore draws, so that no id or state is issued twice.
//!
//! All shards of a cluster have the same one in their own row. It is 0 in a cluster that was never
//! restored. A restore adds it to the 64-bit counters that exist, and new counters start at it.

use postino_store_db::{DbError, Family, Space};

use super::Rows;
use super::spool::{self, ShardExtension};

/// The shard's epoch.
pub fn of(rows: &impl Rows, space: Space) -> Result<u64, DbError> {
    let row = rows.row::<ShardExtension>(Family::Spool, spool::shard(space))?;
    Ok(row.map_or(0, |row| row.epoch))
}
