//! The events that wait for one endpoint.
//!
//! An event's number is its key. Untried events have rising numbers. From feature level 12, a failed event gets
//! a number above all of those, which contains the time of its retry. So retries follow in the order in which
//! they are due, and none stands before a new event.

use postino_proto::store::v1::{SentEvent, WebhookBacklog};
use postino_store_db::{DbError, Family, Key, Space};

use super::{endpoint, endpoints, events, is_expired};
use crate::model::{Range, Rows, decode, last_u64};

/// The bit that marks the number of a retry.
const RETRY: u64 = 1 << 63;
/// The low bits of a retry's number, which tell apart the retries of one millisecond.
const SERIAL_BITS: u32 = 20;
/// The delay after the first failure, which doubles up to the longest.
const FIRST_DELAY_MS: u64 = 1_000;
const LONGEST_DELAY_MS: u64 = 300_000;
/// A retry that is further ahead was scheduled by a wrong clock.
const HORIZON_MS: u64 = 3_600_000;
/// The latest numbers, among which the newest events are sought. It bounds the tombstones of a scan.
const NEWEST: u64 = 4_096;
/// The same for the retries that have become due most recently.
const RECENT_MS: u64 = 600_000;
/// Retries that are read to estimate the age of a backlog.
const SAMPLE: usize = 64;

/// The state of an endpoint's queue. An empty queue has no row.
#[derive(Clone, PartialEq, prost::Message)]
pub struct QueueRow {
    /// The number of events.
    #[prost(uint64, tag = "1")]
    pub count: u64,
    /// The number of the next new event.
    #[prost(uint64, tag = "2")]
    pub next: u64,
    /// No untried event has a lower number. Scans start here, so that they pass no tombstones.
    #[prost(uint64, tag = "3")]
    pub first: u64,
    /// Those of `count` that are retries.
    #[prost(uint64, tag = "4")]
    pub retries: u64,
    /// The number of the first retry; 0 if there is none.
    #[prost(uint64, tag = "5")]
    pub first_retry: u64,
    /// Why the latest failed attempt has failed.
    #[prost(string, tag = "6")]
    pub error: String,
    /// Its time.
    #[prost(uint64, tag = "7")]
    pub error_ms: u64,
}

/// An endpoint's queue, as its row describes it.
#[derive(Clone)]
pub struct EventQueue {
    /// The shard.
    pub space: Space,
    /// The account.
    pub account: u64,
    /// The account's webhook, or `SUPPRESSOR`.
    pub webhook: u64,
    /// The row.
    pub row: QueueRow,
}

/// Whether an event with this number has had a failed attempt.
pub fn is_retry(number: u64) -> bool {
    number & RETRY != 0
}

/// The number for the retry of an event whose latest attempt has failed at `now_ms`.
pub fn retry_number(event: &SentEvent, now_ms: u64) -> u64 {
    let doublings = event.attempts.saturating_sub(1).min(16);
    let delay_ms = (FIRST_DELAY_MS << doublings).min(LONGEST_DELAY_MS);
    due_at(now_ms.saturating_add(delay_ms)) | (event.number % (1 << SERIAL_BITS))
}

/// The lowest number of a retry that is due at this time.
fn due_at(due_ms: u64) -> u64 {
    RETRY | (due_ms.min((RETRY >> SERIAL_BITS) - 2) << SERIAL_BITS)
}

fn is_due(number: u64, now_ms: u64) -> bool {
    let due_ms = (number & !RETRY) >> SERIAL_BITS;
    due_ms <= now_ms || due_ms > now_ms.saturating_add(HORIZON_MS)
}

impl EventQueue {
    /// `None` if the endpoint has no events.
    pub fn find(
        rows: &impl Rows,
        space: Space,
        account: u64,
        webhook: u64,
    ) -> Result<Option<Self>, DbError> {
        let row = rows.row(Family::Spool, endpoint(space, account, webhook))?;
        Ok(row.map(|row| Self {
            space,
            account,
            webhook,
            row,
        }))
    }

    /// The queues of a shard, in the order of account and webhook.
    pub fn all(rows: &impl Rows, space: Space) -> Result<Vec<Self>, DbError> {
        Self::below(rows, space, endpoints(space))
    }

    /// The queues of an account.
    pub fn of_account(rows: &impl Rows, space: Space, account: u64) -> Result<Vec<Self>, DbError> {
        Self::below(rows, space, endpoints(space).u64(account))
    }

    fn below(rows: &impl Rows, space: Space, prefix: Key) -> Result<Vec<Self>, DbError> {
        let mut queues = Vec::new();
        for (key, row) in rows.page(Family::Spool, &Range::prefix(prefix), usize::MAX)? {
            queues.push(Self {
                space,
                account: last_u64(&key[..key.len() - 8])?,
                webhook: last_u64(&key)?,
                row: decode(row)?,
            });
        }
        Ok(queues)
    }

    /// The key of an event.
    pub fn key(&self, number: u64) -> Key {
        events(self.space, self.account, self.webhook).u64(number)
    }

    /// The number of events that have had no attempt. Below feature level 12, all count.
    pub fn untried(&self) -> u64 {
        self.row.count.saturating_sub(self.row.retries)
    }

    /// Whether the first retry is due.
    pub fn has_due_retry(&self, now_ms: u64) -> bool {
        self.row.retries > 0 && is_due(self.row.first_retry, now_ms)
    }

    fn from(&self, number: u64) -> Range {
        Range::prefix(events(self.space, self.account, self.webhook)).from(self.key(number))
    }

    /// The oldest untried events.
    pub fn oldest(&self, rows: &impl Rows, limit: usize) -> Result<Vec<SentEvent>, DbError> {
        let range = self.from(self.row.first).below(self.key(RETRY));
        page(rows, &range, limit)
    }

    /// The newest untried events, the newest first. Only recent ones are found.
    pub fn newest(&self, rows: &impl Rows, limit: usize) -> Result<Vec<SentEvent>, DbError> {
        let first = self.row.first.max(self.row.next.saturating_sub(NEWEST));
        let range = self.from(first).below(self.key(self.row.next));
        page(rows, &range.reverse(), limit)
    }

    /// The retries that are due first.
    pub fn retries(&self, rows: &impl Rows, limit: usize) -> Result<Vec<SentEvent>, DbError> {
        match self.row.retries {
            0 => Ok(Vec::new()),
            _ => page(rows, &self.from(self.row.first_retry.max(RETRY)), limit),
        }
    }

    /// The first retries, as far as they are due.
    pub fn due_retries(
        &self,
        rows: &impl Rows,
        now_ms: u64,
        limit: usize,
    ) -> Result<Vec<SentEvent>, DbError> {
        if !self.has_due_retry(now_ms) {
            return Ok(Vec::new());
        }
        let mut retries = self.retries(rows, limit)?;
        retries.retain(|event| is_due(event.number, now_ms));
        Ok(retries)
    }

    /// The retries that have become due most recently, the latest first.
    pub fn latest_retries(
        &self,
        rows: &impl Rows,
        now_ms: u64,
        limit: usize,
    ) -> Result<Vec<SentEvent>, DbError> {
        if !self.has_due_retry(now_ms) {
            return Ok(Vec::new());
        }
        let first = due_at(now_ms.saturating_sub(RECENT_MS)).max(self.row.first_retry);
        let range = self
            .from(first)
            .below(self.key(due_at(now_ms + 1).max(first)));
        page(rows, &range.reverse(), limit)
    }

    /// The expired events at the head of the untried ones, and then at the head of the retries.
    pub fn expired(
        &self,
        rows: &impl Rows,
        now_ms: u64,
        limit: usize,
    ) -> Result<Vec<SentEvent>, DbError> {
        let mut found = Vec::new();
        let is_over = |event: &SentEvent| is_expired(event, now_ms);
        for read in [Self::oldest, Self::retries] {
            if found.len() < limit && read(self, rows, 1)?.iter().any(is_over) {
                let head = read(self, rows, limit - found.len())?;
                found.extend(head.into_iter().take_while(is_over));
            }
        }
        Ok(found)
    }

    /// The size and age of the queue, and its latest error.
    pub fn backlog(&self, rows: &impl Rows) -> Result<WebhookBacklog, DbError> {
        let heads = [self.oldest(rows, 1)?, self.retries(rows, SAMPLE)?];
        let times = heads.iter().flatten().map(|event| event.at_ms);
        Ok(WebhookBacklog {
            webhook: self.webhook,
            events: self.row.count,
            refused: self.row.retries,
            oldest_ms: times.min().unwrap_or(0),
            last_error: self.row.error.clone(),
            last_error_ms: self.row.error_ms,
        })
    }
}

fn page(rows: &impl Rows, range: &Range, limit: usize) -> Result<Vec<SentEvent>, DbError> {
    let page = rows.page(Family::Spool, range, limit)?;
    page.into_iter().map(|(_, row)| decode(row)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_delay_of_a_retry_doubles_up_to_five_minutes() {
        let now_ms = 1_800_000_000_000;
        let mut event = SentEvent {
            number: 5 << 20 | 7,
            ..SentEvent::default()
        };
        for seconds in [1, 2, 4, 8, 16, 32, 64, 128, 256, 300, 300] {
            event.attempts += 1;
            event.number = retry_number(&event, now_ms);
            let due_ms = now_ms + seconds * 1000;
            assert!(is_retry(event.number) && is_due(event.number, due_ms));
            assert!(!is_due(event.number, due_ms - 1), "{seconds}");
        }
        event.attempts = u32::MAX;
        assert_eq!(retry_number(&event, now_ms), event.number);
        // The clock was a day ahead.
        assert!(is_due(event.number, now_ms - 86_400_000));
    }
}
