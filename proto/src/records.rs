//! Which shard has a shared record.

use postino_types::ShardId;

use crate::store::v1::RecordKind;

/// The shard for `GetRecord` and `PutRecord`: the control group, except for an SRS record whose key
/// starts with a shard's number and a slash. Those are written for single messages. The spam filter's
/// records are with its samples.
pub fn record_shard(kind: RecordKind, key: &str) -> ShardId {
    if kind == RecordKind::Spam {
        return crate::spam::SHARD;
    }
    let named = key.split_once('/').filter(|_| kind == RecordKind::Srs);
    let number = named.and_then(|(shard, _)| shard.parse().ok());
    number.map_or(ShardId::CONTROL, ShardId::new)
}
