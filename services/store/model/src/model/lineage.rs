//! What tells a mail shard from its clones, and from itself before a rollback.
//!
//! | key      | value            |
//! |----------|------------------|
//! | Email 15 | [`ShardHistory`] |

use postino_proto::store::v1::ShardHistory;
use postino_store_db::{DbError, Family, Key, Space};

use super::Rows;

pub(super) const HISTORY: u8 = 15;

/// How many marks a shard keeps.
pub const MARKS: usize = 128;

pub fn key(space: Space) -> Key {
    space.key().u8(HISTORY)
}

/// The shard's claim and marks.
pub fn history(rows: &impl Rows, space: Space) -> Result<ShardHistory, DbError> {
    Ok(rows.row(Family::Email, key(space))?.unwrap_or_default())
}
