//! Prepares the database of a stopped standby for a salvage. It changes only the overlay. Everything here blocks.

use postino_proto::cluster::v1::ShardCount;
use postino_store_db::identity::{ClusterId, Identity};
use postino_store_db::{Db, DbError};
use postino_store_raft::position;
use postino_store_state::apply::mend::Shard;
use postino_store_state::model::layout;
use postino_types::ShardId;

use super::Saved;
use super::keeping::{forget_kept, kept_packs, revive, unpacking};
use super::unclaimed::incomplete_shards;
use crate::FIRST_NODE;

/// A standby whose shards can be read like a member's.
pub(in crate::backup) struct Remains {
    /// Of the primary, with the mail shards that the store has entries of.
    pub(in crate::backup) identity: Identity,
    /// The mail shards that the primary uses.
    pub(in crate::backup) shards: u32,
    /// The shards whose replay was interrupted, so that they lack mail.
    pub(in crate::backup) incomplete: Vec<u32>,
}

impl Remains {
    /// For a database without an identity. The inner error says why it has no usable shards.
    pub(in crate::backup) fn open(db: &Db) -> Result<Result<Self, &'static str>, DbError> {
        let saved = Saved::load(db)?;
        if !saved.has_data() {
            return Ok(Err("it belongs to no cluster"));
        } else if !saved.is_whole {
            return Ok(Err("it is a standby that has not loaded its base backup"));
        } else if saved.finalised.is_some() {
            return Ok(Err("it awaits the repetition of postino cluster promote"));
        }
        for shard in saved.shards() {
            db.roll_back(db.space(shard)?)?;
        }
        let incomplete = incomplete_shards(db, &saved)?;
        for shard in saved.shards() {
            unpack_kept(db, shard)?;
        }
        let cluster = saved
            .primary
            .parse::<ClusterId>()
            .map_err(DbError::corrupt)?;
        let count = saved.shards().last().map_or(0, |shard| shard.get());
        let control = db.space(ShardId::CONTROL)?;
        let known = layout::find::<ShardCount>(db, control, layout::SHARDS)?;
        Ok(Ok(Self {
            identity: Identity::new(cluster, FIRST_NODE, count).map_err(DbError::corrupt)?,
            shards: known.map_or(0, |(known, _)| known.ready).max(count),
            incomplete,
        }))
    }
}

/// Takes the packs apart whose objects the store has not seen.
fn unpack_kept(db: &Db, shard: ShardId) -> Result<(), DbError> {
    let space = db.space(shard)?;
    let state = Shard {
        db: db.clone(),
        space,
        end: position(db, shard)?,
        gaps: Vec::new(),
    };
    // A rewritten pack returns its bodies to an older one.
    for pack in kept_packs(db, space)?.into_iter().rev() {
        for body in state.unpack(&unpacking(db, space, pack)?)? {
            // The salvage lists a body that is missing.
            revive(db, space, pack, body)?;
        }
    }
    // They would be read as log entries.
    forget_kept(db, space)
}
