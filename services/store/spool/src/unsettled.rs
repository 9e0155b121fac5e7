//! What the former holders of a shard's lease have yet to settle. The leader keeps their reports in memory, and
//! passes them to the current holder.

use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use postino_proto::store::v1::Unsettled;
use postino_store_state::model::spool::LeaseRow;
use postino_types::ShardId;
use tokio::time::Instant;

/// The reports that this node has received.
#[derive(Debug, Default)]
pub(crate) struct Reports(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    /// By shard and epoch.
    reports: HashMap<(ShardId, u64), Report>,
    /// The first and the last of an unbroken series of answers about leases.
    answers: Option<(Instant, Instant)>,
}

#[derive(Debug)]
struct Report {
    holder: String,
    unsettled: Unsettled,
    until: Instant,
}

/// How long a living holder may need to reach a node that answers again.
fn grace(lease: &LeaseRow) -> Duration {
    Duration::from_millis(lease.ttl_ms) / 3
}

impl State {
    fn answers_since(&self, lease: &LeaseRow, now: Instant) -> Instant {
        match self.answers {
            Some((first, last)) if now < last + grace(lease) => first,
            _ => now,
        }
    }
}

impl Reports {
    fn at(&self, now: Instant) -> MutexGuard<'_, State> {
        let mut state = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        state.reports.retain(|_, report| now < report.until);
        state
    }

    /// Keeps a former holder's report for `ttl`.
    pub(crate) fn note(
        &self,
        shard: ShardId,
        holder: &str,
        unsettled: Unsettled,
        ttl: Duration,
        now: Instant,
    ) {
        let key = (shard, unsettled.lease_epoch);
        let report = Report {
            holder: holder.to_owned(),
            unsettled,
            until: now + ttl,
        };
        self.at(now).reports.insert(key, report);
    }

    /// Notes that this node has answered a request about a lease, as a leader with a quorum.
    pub(crate) fn answered(&self, lease: &LeaseRow, now: Instant) {
        let mut state = self.at(now);
        state.answers = Some((state.answers_since(lease, now), now));
    }

    /// Notes that `lease` is being replaced. A holder that has neither released it nor reported gets time to
    /// report, unless it was silent while this node answered others.
    pub(crate) fn replaced(&self, shard: ShardId, lease: &LeaseRow, now: Instant) {
        if lease.holder.is_empty() {
            return;
        }
        let mut state = self.at(now);
        let awaited = Report {
            holder: lease.holder.clone(),
            unsettled: Unsettled {
                lease_epoch: lease.epoch,
                unknown: true,
                messages: Vec::new(),
            },
            until: state.answers_since(lease, now) + grace(lease),
        };
        state.reports.entry((shard, lease.epoch)).or_insert(awaited);
    }

    /// A shard's reports from all processes but `holder`.
    pub(crate) fn of_others(&self, shard: ShardId, holder: &str, now: Instant) -> Vec<Unsettled> {
        let state = self.at(now);
        let all = state.reports.iter();
        let others = all.filter(|(key, report)| key.0 == shard && report.holder != holder);
        others.map(|(_, it)| it.unsettled.clone()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SHARD: ShardId = ShardId::new(1);

    fn lease(holder: &str) -> LeaseRow {
        LeaseRow {
            holder: holder.into(),
            epoch: 1,
            ttl_ms: 9000,
        }
    }

    #[test]
    fn only_a_holder_that_had_no_chance_to_report_is_waited_for() {
        let start = Instant::now();
        let at = |second| start + Duration::from_secs(second);
        let cases: [(&str, &str, &[u64], usize); 5] = [
            ("released", "", &[], 0),
            ("dead", "a", &[16, 18], 0),
            ("no answer yet", "a", &[], 3),
            ("outage after answers", "a", &[2, 4, 6], 3),
            ("outage until just now", "a", &[2, 19], 2),
        ];
        for (name, holder, answers, seconds) in cases {
            let reports = Reports::default();
            for second in answers {
                reports.answered(&lease(holder), at(*second));
            }
            reports.replaced(SHARD, &lease(holder), at(20));
            let waits = |second: &u64| !reports.of_others(SHARD, "b", at(*second)).is_empty();
            assert_eq!((20..30).filter(waits).count(), seconds, "{name}");
        }
    }

    #[test]
    fn a_report_ends_the_wait_and_expires() {
        let (reports, now, ttl) = (Reports::default(), Instant::now(), Duration::from_secs(9));
        let report = Unsettled {
            lease_epoch: 1,
            ..Unsettled::default()
        };
        reports.replaced(SHARD, &lease("a"), now);
        reports.note(SHARD, "a", report.clone(), ttl, now);
        reports.replaced(SHARD, &lease("a"), now);
        assert_eq!(reports.of_others(SHARD, "b", now), [report]);
        assert!(reports.of_others(SHARD, "a", now).is_empty());
        assert!(reports.of_others(SHARD, "b", now + ttl).is_empty());
    }
}
