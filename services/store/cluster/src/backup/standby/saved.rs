//! The row that says how far a standby has come. The shards' positions are in Raft's own rows.

use postino_proto::admin::v1::{FinalisedStandby, PromotionPlan};
use postino_store_db::{Db, DbError, Family, Key, Space};
use postino_store_state::model::{Rows, encode};
use postino_types::ShardId;

/// Beside the votes, which outlive all generations. Unlike Meta, that family is encrypted.
fn key() -> Key {
    Space::new(ShardId::CONTROL, 0).key().u8(226)
}

#[derive(Clone, PartialEq, prost::Message)]
pub(super) struct Saved {
    /// The history and the cluster that the shards are of.
    #[prost(string, tag = "1")]
    pub(super) history: String,
    #[prost(string, tag = "2")]
    pub(super) primary: String,
    /// The name of the base backup that they began with.
    #[prost(string, tag = "3")]
    pub(super) base: String,
    /// Until all are loaded: those that are.
    #[prost(uint32, repeated, tag = "4")]
    pub(super) loaded: Vec<u32>,
    #[prost(bool, tag = "5")]
    pub(super) is_whole: bool,
    /// For each shard that may have rows, from 0: it has all that was committed before this time.
    #[prost(uint64, repeated, tag = "6")]
    pub(super) reaches_ms: Vec<u64>,
    #[prost(bool, tag = "7")]
    pub(super) is_frozen: bool,
    #[prost(message, optional, tag = "8")]
    pub(super) plan: Option<PromotionPlan>,
    /// The queue ids in the plan's tails.
    #[prost(string, repeated, tag = "9")]
    pub(super) tail_messages: Vec<String>,
    #[prost(message, optional, tag = "10")]
    pub(super) finalised: Option<FinalisedStandby>,
}

impl Saved {
    pub(super) fn load(db: &Db) -> Result<Self, DbError> {
        Ok(db.row(Family::Raft, key())?.unwrap_or_default())
    }

    /// Durable when this returns, as are all earlier writes.
    pub(super) fn store(&self, db: &Db) -> Result<(), DbError> {
        let mut batch = db.batch();
        batch.put(Family::Raft, key(), encode(self));
        db.write(batch)?;
        db.sync_wal()
    }

    pub(super) fn has_data(&self) -> bool {
        !self.history.is_empty()
    }

    pub(super) fn shards(&self) -> impl Iterator<Item = ShardId> + use<> {
        (0..self.reaches_ms.len() as u32).map(ShardId::new)
    }

    /// When the positions were current.
    pub(super) fn since_ms(&self) -> u64 {
        self.reaches_ms.iter().copied().max().unwrap_or(0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_row_is_golden() {
        let saved = Saved {
            history: "h".into(),
            primary: "p".into(),
            base: "b".into(),
            loaded: vec![1],
            is_whole: true,
            reaches_ms: vec![2, 3],
            is_frozen: true,
            plan: Some(PromotionPlan::default()),
            tail_messages: vec!["q".into()],
            finalised: Some(FinalisedStandby::default()),
        };
        assert_eq!(key().as_slice(), b"\0\0\0\0\0\0\0\0\xe2");
        let golden = b"\x01\x0a\x01h\x12\x01p\x1a\x01b\x22\x01\x01\x28\x01\x32\x02\x02\x03\x38\x01\x42\x00\x4a\x01q\x52\x00";
        assert_eq!(encode(&saved), golden[..]);
    }
}
