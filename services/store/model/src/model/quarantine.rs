//! The indexes of the messages that have a quarantined recipient. Feature level 10.
//!
//! | key                              | value                                   |
//! |----------------------------------|-----------------------------------------|
//! | Spool 237, queue id              | [`QuarantineRow`]                       |
//! | Spool 238, expiry ms, queue id   | nothing; no row if it never expires     |
//!
//! Both follow from the states of the recipients.

use postino_proto::store::v1::RecipientState;
use postino_store_db::{DbError, Family, Key, Space};
use postino_types::QueueId;

use super::{Range, Rows, spool};

pub const BY_ID: u8 = 237;
pub const BY_EXPIRY: u8 = 238;

/// A message with a quarantined recipient.
#[derive(Clone, Copy, PartialEq, prost::Message)]
pub struct QuarantineRow {
    /// The earliest expiry, Unix milliseconds; 0: none.
    #[prost(uint64, tag = "1")]
    pub expires_ms: u64,
    /// Another recipient is pending, so the message also counts as queued.
    #[prost(bool, tag = "2")]
    pub queued: bool,
}

impl QuarantineRow {
    /// The row of a message with these recipients; `None` if none is quarantined.
    pub fn of(states: &[RecipientState]) -> Option<Self> {
        let quarantined = states.iter().flat_map(|state| &state.quarantine);
        let expiries = quarantined.map(|it| it.expires_ms).filter(|ms| *ms != 0);
        let row = Self {
            expires_ms: expiries.min().unwrap_or(0),
            queued: states.iter().any(RecipientState::is_queued),
        };
        states
            .iter()
            .any(RecipientState::is_quarantined)
            .then_some(row)
    }

    pub fn expiry_key(self, space: Space, id: &QueueId) -> Option<Key> {
        let key = expiring_at(space, self.expires_ms).bytes(id.to_string().as_bytes());
        (self.expires_ms != 0).then_some(key)
    }
}

pub fn key(space: Space, id: &QueueId) -> Key {
    space.key().u8(BY_ID).bytes(id.to_string().as_bytes())
}

pub fn all(space: Space) -> Range {
    Range::prefix(space.key().u8(BY_ID))
}

/// Whether all pending recipients of a message are quarantined.
pub fn has_all(rows: &impl Rows, space: Space, id: &QueueId) -> Result<bool, DbError> {
    let row: Option<QuarantineRow> = rows.row(Family::Spool, key(space, id))?;
    Ok(row.is_some_and(|row| !row.queued))
}

fn expiring_at(space: Space, expires_ms: u64) -> Key {
    space.key().u8(BY_EXPIRY).u64(expires_ms)
}

/// Up to `limit` messages that are older than `before`, newest first. `before` may be of any shard.
pub fn newest(
    rows: &impl Rows,
    space: Space,
    before: Option<QueueId>,
    limit: usize,
) -> Result<Vec<QueueId>, DbError> {
    let mut range = all(space);
    if let Some(before) = before {
        // `mint` takes the low bits, which are the random ones.
        let random = u64::try_from(before.unique() & u128::from(u64::MAX)).unwrap_or(0);
        let own = QueueId::mint(space.shard(), before.unix_millis(), random);
        range = range.below(key(space, &own.unwrap_or(before)));
    }
    ids(rows, &range.reverse(), limit)
}

/// Up to `limit` messages with a recipient that expires before `before_ms`, earliest first.
pub fn expired(
    rows: &impl Rows,
    space: Space,
    before_ms: u64,
    limit: usize,
) -> Result<Vec<QueueId>, DbError> {
    let range = Range::prefix(space.key().u8(BY_EXPIRY)).below(expiring_at(space, before_ms));
    ids(rows, &range, limit)
}

fn ids(rows: &impl Rows, range: &Range, limit: usize) -> Result<Vec<QueueId>, DbError> {
    let page = rows.page(Family::Spool, range, limit)?;
    page.iter().map(|(key, _)| spool::parse_id(key)).collect()
}

#[cfg(test)]
mod tests {
    use postino_types::ShardId;

    use super::*;
    use crate::model::encode;

    #[test]
    fn rows_and_keys_are_golden() {
        const ID: &str = "000304HMASW9NFZZZZZZZZZZ";
        let (space, id) = (Space::new(ShardId::new(3), 1), ID.parse().unwrap());
        let row = QuarantineRow {
            expires_ms: 5,
            queued: true,
        };
        assert_eq!(&encode(&row)[..], b"\x01\x08\x05\x10\x01");
        let by_id = [&b"\xed"[..], ID.as_bytes()].concat();
        assert_eq!(&key(space, &id).as_slice()[8..], &by_id[..]);
        let by_expiry = [&b"\xee\0\0\0\0\0\0\0\x05"[..], ID.as_bytes()].concat();
        let key = row.expiry_key(space, &id).unwrap();
        assert_eq!(&key.as_slice()[8..], &by_expiry[..]);
        let state = RecipientState {
            quarantine: Some(Default::default()),
            released_ms: 2,
            ..RecipientState::default()
        };
        assert_eq!(&encode(&state)[..], b"\x01\xa2\x2e\x00\xa8\x2e\x02");
    }
}
