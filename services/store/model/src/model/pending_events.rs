//! Tracking events that are committed, but not in the history yet. Feature level 11.
//!
//! | key               | value          |
//! |-------------------|----------------|
//! | Spool 12, number  | [`PendingRow`] |
//!
//! The shard's row counts them from 0. A refused command can leave a number unused.

use bytes::Bytes;
use postino_proto::store::v1::AttemptEnd;
use postino_store_db::{DbError, Family, Key, Space};

use super::{Rows, spool};
use crate::levels::PENDING_EVENTS;

pub(super) const PENDING: u8 = 12;

/// What one command did to one message. The leader derives the events from it.
#[derive(Clone, PartialEq, prost::Message)]
pub struct PendingRow {
    /// The time of the command, Unix milliseconds.
    #[prost(uint64, tag = "1")]
    pub at_ms: u64,
    /// Encoded `TrackingEvent`s that came with the command.
    #[prost(bytes = "bytes", repeated, tag = "2")]
    pub events: Vec<Bytes>,
    /// The deliveries on acceptance. The acceptance is the only one of `events` then.
    #[prost(message, repeated, tag = "3")]
    pub filed: Vec<Filed>,
    /// The recipients that were removed.
    #[prost(message, repeated, tag = "4")]
    pub removed: Vec<AttemptEnd>,
    /// Encoded; set with `filed` or `removed`.
    #[prost(bytes = "bytes", tag = "5")]
    pub envelope: Bytes,
    /// Set with `removed`. Alone, it names an application's message that has changed without an event.
    #[prost(string, tag = "6")]
    pub queue_id: String,
    /// Encoded; set with `removed`.
    #[prost(bytes = "bytes", tag = "7")]
    pub trace: Bytes,
}

/// A delivery on acceptance.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Filed {
    /// The index in the envelope.
    #[prost(uint32, tag = "1")]
    pub recipient: u32,
    /// Its deduplication record, which has the filter's report.
    #[prost(bytes = "bytes", tag = "2")]
    pub mark: Bytes,
}

/// The key of a row.
pub fn key(space: Space, number: u64) -> Key {
    space.key().u8(PENDING).u64(number)
}

/// Whether the commit records the events of a request that its caller made at `began_ms`. It does not if an
/// earlier copy may have been committed below the level, since a repetition records nothing.
pub fn are_recorded(rows: &impl Rows, space: Space, began_ms: u64) -> Result<bool, DbError> {
    let Some(row) = rows.get(Family::Spool, spool::shard(space))? else {
        return Ok(false);
    };
    let (shard, extension) = spool::decode_shard(row)?;
    Ok(shard.level() >= PENDING_EVENTS && began_ms >= extension.events_from_ms)
}
