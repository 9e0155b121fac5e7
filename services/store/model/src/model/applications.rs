//! Mail that applications send by HTTP. Feature level 11; a change of a limit needs another.
//!
//! Rows of the family Mailbox move with their account. Those of Spool stay with the queued message.
//!
//! | key                                             | value               |
//! |-------------------------------------------------|---------------------|
//! | Mailbox account, 150, 1, hash, item             | `UsedKey`           |
//! | Mailbox account, 150, 2, expires ms, hash, item | nothing             |
//! | Mailbox account, 150, 3, address                | `SuppressedAddress` |
//! | Mailbox account, 150, 4                         | [`CountRow`]        |
//! | Mailbox account, 150, 5                         | [`CountRow`]        |
//! | Spool 151, 1, queue id                          | `SentMessage`       |
//! | Spool 151, 2, expires ms, queue id              | nothing             |
//! | Spool 151, 3, account, webhook, number          | `SentEvent`         |
//! | Spool 151, 4, account, webhook                  | [`QueueRow`]        |
//! | Spool 151, 5, account, queue id                 | nothing; level 13   |
//! | Spool 151, 5, account                           | the last of these keys that a purge has deleted |

mod event_queue;

use postino_proto::application::SETTINGS;
use postino_proto::store::v1::{
    ApplicationSettings, DocumentKind, SentEvent, SentMessage, UsedKey,
};
use postino_store_db::{DbError, Family, Key, Space};
use postino_types::QueueId;
use prost::Message as _;

pub use self::event_queue::{EventQueue, QueueRow, is_retry, retry_number};
use super::{Range, Rows, decode, documents};

/// The tag of an account's keys and suppressions.
pub const OF_ACCOUNT: u8 = 150;
/// The tag of a shard's messages and events.
pub const OF_SHARD: u8 = 151;

const DAY_MS: u64 = 86_400_000;
/// How long an idempotency key stays used.
pub const KEY_MS: u64 = DAY_MS;
/// How long a message's row outlasts its acceptance and its release time.
pub const MESSAGE_MS: u64 = 30 * DAY_MS;
/// How long an event waits for its endpoint.
pub const EVENT_MS: u64 = 3 * DAY_MS;
/// Events that wait for one endpoint on one shard. Beyond this, one is dropped for each new one.
pub const MAX_EVENTS: u64 = 1_000_000;
/// Suppressions of one account. Beyond this, none is added.
pub const MAX_SUPPRESSED: u64 = 100_000;

/// The size of an account's suppression list, or the earliest expiry of its keys. An empty list has no row.
#[derive(Clone, Copy, PartialEq, prost::Message)]
pub struct CountRow {
    /// The number of entries.
    #[prost(uint64, tag = "1")]
    pub count: u64,
    /// Where a scan starts, so that it passes no tombstones: no key has an earlier expiry.
    #[prost(uint64, tag = "3")]
    pub first: u64,
}

fn of_account(space: Space, account: u64, part: u8) -> Key {
    space.key().u64(account).u8(OF_ACCOUNT).u8(part)
}

fn of_shard(space: Space, part: u8) -> Key {
    space.key().u8(OF_SHARD).u8(part)
}

/// The prefix of a key's items.
pub fn key_items(space: Space, account: u64, hash: &[u8]) -> Key {
    of_account(space, account, 1).bytes(hash)
}

/// The prefix of an account's keys by their expiry.
pub fn key_expiries(space: Space, account: u64) -> Key {
    of_account(space, account, 2)
}

/// The key of the row whose `first` is the earliest expiry of an account's keys.
pub fn key_floor(space: Space, account: u64) -> Key {
    of_account(space, account, 5)
}

/// The key of a suppression. With an empty address, the prefix of all.
pub fn suppressed(space: Space, account: u64, address: &str) -> Key {
    of_account(space, account, 3).bytes(address.as_bytes())
}

/// The key of the number of suppressions.
pub fn suppressed_count(space: Space, account: u64) -> Key {
    of_account(space, account, 4)
}

/// The key of a message.
pub fn message(space: Space, id: &QueueId) -> Key {
    of_shard(space, 1).bytes(id.to_string().as_bytes())
}

/// The prefix of an account's messages, and the key of their purge's progress.
pub fn messages_of(space: Space, account: u64) -> Key {
    of_shard(space, 5).u64(account)
}

/// The prefix of the messages by their expiry.
pub fn message_expiries(space: Space) -> Key {
    of_shard(space, 2)
}

/// The expiry rows of the messages that have expired.
pub fn expired_messages(space: Space, now_ms: u64) -> Range {
    Range::prefix(message_expiries(space)).below(message_expiries(space).u64(now_ms))
}

/// The prefix of an endpoint's events.
pub fn events(space: Space, account: u64, webhook: u64) -> Key {
    of_shard(space, 3).u64(account).u64(webhook)
}

/// The prefix of the endpoints that have events.
fn endpoints(space: Space) -> Key {
    of_shard(space, 4)
}

/// The key of an endpoint's [`QueueRow`].
pub fn endpoint(space: Space, account: u64, webhook: u64) -> Key {
    endpoints(space).u64(account).u64(webhook)
}

/// Whether an event has waited too long for its endpoint.
pub fn is_expired(event: &SentEvent, now_ms: u64) -> bool {
    event.at_ms.saturating_add(EVENT_MS) < now_ms
}

/// The events that a `Reap` with this limit would delete: the account, the webhook and their number.
pub fn expired_events(
    rows: &impl Rows,
    space: Space,
    now_ms: u64,
    limit: usize,
) -> Result<Vec<(u64, u64, usize)>, DbError> {
    let (mut found, mut left) = (Vec::new(), limit);
    for queue in EventQueue::all(rows, space)? {
        let events = queue.expired(rows, now_ms, left)?.len();
        if events > 0 {
            found.push((queue.account, queue.webhook, events));
            left -= events;
        }
    }
    Ok(found)
}

/// Whether `Reap` would delete a message or an event.
pub fn has_expired(rows: &impl Rows, space: Space, now_ms: u64) -> Result<bool, DbError> {
    if !expired_events(rows, space, now_ms, 1)?.is_empty() {
        return Ok(true);
    }
    let messages = expired_messages(space, now_ms);
    Ok(rows.head(Family::Spool, &messages)?.is_some())
}

/// One message.
pub fn find_message(
    rows: &impl Rows,
    space: Space,
    id: &QueueId,
) -> Result<Option<SentMessage>, DbError> {
    rows.row(Family::Spool, message(space, id))
}

/// The items of a key that have not expired.
pub fn used_keys(
    rows: &impl Rows,
    space: Space,
    account: u64,
    hash: &[u8],
    now_ms: u64,
) -> Result<Vec<UsedKey>, DbError> {
    let range = Range::prefix(key_items(space, account, hash));
    let mut used: Vec<UsedKey> = Vec::new();
    for (_, row) in rows.page(Family::Mailbox, &range, usize::MAX)? {
        used.push(decode(row)?);
    }
    used.retain(|it| it.expires_ms > now_ms);
    Ok(used)
}

/// An account's settings. A document that cannot be decoded counts as none.
pub fn settings(
    rows: &impl Rows,
    space: Space,
    account: u64,
) -> Result<ApplicationSettings, DbError> {
    let found = documents::find(rows, space, account, DocumentKind::Application, SETTINGS)?;
    Ok(ApplicationSettings::decode(found.unwrap_or_default().value).unwrap_or_default())
}
