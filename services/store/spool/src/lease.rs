//! When leases end: by this node's monotonic clock, while it leads the shard.
//!
//! The row in the shard says who holds the lease and under which epoch. How long it still lasts is
//! kept here, in memory, so that a renewal writes nothing. A new leader does not know of renewals,
//! and gives the holder of record its full time from when it took over.

mod calls;

use std::collections::HashMap;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use postino_store_state::model::archive::ClosedRow;
use postino_store_state::model::spool::LeaseRow;
use postino_types::ShardId;
use tokio::time::Instant;

pub(crate) use self::calls::{check_epoch, read_lease};
use crate::unsettled::Reports;

/// How long a fenced shard renews its lease, for a queue process that ignores the request to give it back.
const FENCED_DRAIN_MS: u64 = 120_000;

/// Whether a closed shard still lets the running attempts end.
fn is_draining(row: ClosedRow, now_ms: u64) -> bool {
    !row.sealed && (row.fenced_by == 0 || now_ms.abs_diff(row.since_ms) < FENCED_DRAIN_MS)
}

/// The leases of the shards that this node leads.
#[derive(Debug, Default)]
pub struct Leases {
    held: Mutex<HashMap<ShardId, Held>>,
    pub(crate) reports: Reports,
}

#[derive(Debug, Clone, Copy)]
struct Held {
    /// Of the leadership in which this was noted.
    term: u64,
    epoch: u64,
    until: Instant,
    /// When the holder last renewed or released the lease, if that was in this term.
    seen: Option<Instant>,
}

impl Held {
    fn is(&self, term: u64, epoch: u64) -> bool {
        self.term == term && self.epoch == epoch
    }
}

impl Leases {
    fn lock(&self) -> std::sync::MutexGuard<'_, HashMap<ShardId, Held>> {
        self.held.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// How long the lease of record still lasts; zero if it has ended or there is none. The first
    /// look of a new leader starts its time.
    pub fn remaining(&self, shard: ShardId, term: u64, row: &LeaseRow, now: Instant) -> Duration {
        if row.holder.is_empty() {
            return Duration::ZERO;
        }
        let mut held = self.lock();
        let known = held.get(&shard).copied();
        let until = match known.filter(|held| held.is(term, row.epoch)) {
            Some(held) => held.until,
            None => {
                let until = now + Duration::from_millis(row.ttl_ms);
                let (epoch, seen) = (row.epoch, None);
                held.insert(
                    shard,
                    Held {
                        term,
                        epoch,
                        until,
                        seen,
                    },
                );
                until
            }
        };
        until.saturating_duration_since(now)
    }

    /// Whether a former holder has replies to record, or awaits some.
    pub fn has_unsettled(&self, shard: ShardId, now: Instant) -> bool {
        let reports = self.reports.of_others(shard, "", now);
        reports
            .iter()
            .any(|it| it.unknown || !it.messages.is_empty())
    }

    /// Whether this node has seen the lease behind a read barrier in this term. It has then applied
    /// every entry of earlier terms.
    pub(crate) fn is_known(&self, shard: ShardId, term: u64, epoch: u64) -> bool {
        let held = self.lock().get(&shard).copied();
        held.is_some_and(|held| held.is(term, epoch))
    }

    /// The holder has shown up: the lease lasts `ttl` from now. With 0, it has stopped working the shard.
    pub(crate) fn renew(&self, shard: ShardId, term: u64, epoch: u64, ttl: Duration, now: Instant) {
        let until = now + ttl;
        let mut held = self.lock();
        let known = held.get(&shard).filter(|it| it.is(term, epoch));
        let seen = match ttl.is_zero() {
            true => known.and_then(|it| it.seen),
            false => Some(now),
        };
        held.insert(
            shard,
            Held {
                term,
                epoch,
                until,
                seen,
            },
        );
    }

    /// The holder has given the lease back.
    pub(crate) fn released(&self, shard: ShardId, epoch: u64, now: Instant) {
        if let Some(held) = self.lock().get_mut(&shard)
            && held.epoch == epoch
            && now < held.until
        {
            held.seen = Some(now);
        }
    }

    /// For how long nobody has worked the shard, whose last lease had this epoch. `None` if that is not known.
    pub(crate) fn vacant_for(
        &self,
        shard: ShardId,
        term: u64,
        epoch: u64,
        now: Instant,
    ) -> Option<Duration> {
        let held = self.lock().get(&shard).copied();
        let seen = held.filter(|it| it.is(term, epoch))?.seen?;
        Some(now.saturating_duration_since(seen))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SHARD: ShardId = ShardId::new(1);

    fn row(holder: &str, epoch: u64) -> LeaseRow {
        LeaseRow {
            holder: holder.into(),
            epoch,
            ttl_ms: 1000,
        }
    }

    #[test]
    fn a_lease_ends_unless_renewed() {
        let (leases, start) = (Leases::default(), Instant::now());
        let at = |ms| start + Duration::from_millis(ms);
        let left =
            |term, row: &LeaseRow, ms| leases.remaining(SHARD, term, row, at(ms)).as_millis();
        assert_eq!(left(1, &row("", 1), 0), 0);
        assert_eq!(left(1, &row("a", 1), 0), 1000);
        assert_eq!(left(1, &row("a", 1), 600), 400);
        leases.renew(SHARD, 1, 1, Duration::from_millis(1000), at(600));
        assert_eq!(left(1, &row("a", 1), 1000), 600);
        assert_eq!(left(1, &row("a", 1), 1700), 0);
    }

    #[test]
    fn a_shard_is_vacant_since_the_last_renewal_or_the_release() {
        let (leases, start) = (Leases::default(), Instant::now());
        let at = |ms| start + Duration::from_millis(ms);
        let vacant = |term| leases.vacant_for(SHARD, term, 1, at(5000));
        leases.remaining(SHARD, 1, &row("a", 1), at(0));
        assert_eq!(vacant(1), None);
        leases.renew(SHARD, 1, 1, Duration::from_millis(1000), at(600));
        assert_eq!(vacant(1), Some(Duration::from_millis(4400)));
        leases.released(SHARD, 1, at(1000));
        // The reports of an ended lease are no work on the shard.
        leases.renew(SHARD, 1, 1, Duration::ZERO, at(2000));
        leases.released(SHARD, 1, at(3000));
        assert_eq!(vacant(1), Some(Duration::from_millis(4000)));
        assert_eq!(vacant(2), None);
    }

    #[test]
    fn a_new_leader_gives_the_holder_its_full_time() {
        let (leases, start) = (Leases::default(), Instant::now());
        let at = |ms| start + Duration::from_millis(ms);
        let left =
            |term, row: &LeaseRow, ms| leases.remaining(SHARD, term, row, at(ms)).as_millis();
        assert_eq!(left(1, &row("a", 1), 0), 1000);
        assert_eq!(left(2, &row("a", 1), 900), 1000);
        assert_eq!(left(2, &row("b", 2), 1000), 1000);
    }
}
