//! Which shard has a shared record.

use postino_types::ShardId;

use crate::store::v1::RecordKind;

/// The shard for `GetRecord` and `PutRecord`: the control group, except for an SRS or bind record whose
/// key starts with a shard's number and a slash. Those are written for single messages and logins. The spam
/// filter's records are with its samples.
pub fn record_shard(kind: RecordKind, key: &str) -> ShardId {
    if kind == RecordKind::Spam {
        return crate::spam::SHARD;
    }
    let is_spread = matches!(kind, RecordKind::Srs | RecordKind::Binds);
    let named = key.split_once('/').filter(|_| is_spread);
    let number = named.and_then(|(shard, _)| shard.parse().ok());
    number.map_or(ShardId::CONTROL, ShardId::new)
}
