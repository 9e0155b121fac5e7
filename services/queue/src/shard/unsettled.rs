//! The recipients of one shard that attempts of ended leases still claim, here or in another process. The current
//! holder leaves them out (decisions/late-replies.md).

use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use postino_proto::store::v1::{Unsettled, UnsettledMessage};
use postino_scheduler::flight::Flight;
use postino_types::{LeaseEpoch, QueueId};
use tokio::time::Instant;

/// The most recipients that a report lists.
const LISTED: usize = 20_000;

/// The messages that had tasks when a lease ended.
pub(crate) type Flights = HashMap<QueueId, Arc<Flight>>;

/// Shared by all leases that this process has of one shard.
#[derive(Debug, Clone, Default)]
pub(crate) struct Predecessors(Arc<Mutex<State>>);

#[derive(Debug, Default)]
struct State {
    newest_epoch: u64,
    /// Both by epoch.
    own: BTreeMap<u64, Flights>,
    others: BTreeMap<u64, Report>,
}

#[derive(Debug)]
struct Report {
    /// `None`: unknown.
    messages: Option<HashMap<QueueId, Vec<u32>>>,
    received: Instant,
    /// Since when the store's answers lack it.
    missing: Option<Instant>,
}

impl Predecessors {
    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Notes a new lease of this process. An outage before it must not count as a predecessor's silence.
    pub(crate) fn acquired(&self, epoch: LeaseEpoch) {
        let mut state = self.lock();
        state.newest_epoch = epoch.get();
        for report in state.others.values_mut() {
            report.missing = None;
        }
    }

    /// The epoch of this process's newest lease.
    pub(crate) fn newest_epoch(&self) -> u64 {
        self.lock().newest_epoch
    }

    /// Keeps the claims of an ended lease of this process, until [`forget`](Self::forget).
    pub(crate) fn keep(&self, epoch: LeaseEpoch, flights: Flights) {
        self.lock().own.insert(epoch.get(), flights);
    }

    pub(crate) fn forget(&self, epoch: LeaseEpoch) {
        self.lock().own.remove(&epoch.get());
    }

    /// What an ended lease of this process still claims.
    pub(crate) fn report(&self, epoch: LeaseEpoch) -> Unsettled {
        let state = self.lock();
        let flights = state.own.get(&epoch.get()).into_iter().flatten();
        let messages: Vec<_> = flights
            .map(|(id, flight)| (id, flight.remote_recipients()))
            .filter(|(_, recipients)| !recipients.is_empty())
            .map(|(id, recipients)| UnsettledMessage {
                queue_id: id.to_string(),
                recipients,
            })
            .collect();
        let unknown = messages.iter().map(|it| it.recipients.len()).sum::<usize>() > LISTED;
        Unsettled {
            lease_epoch: epoch.get(),
            messages: if unknown { Vec::new() } else { messages },
            unknown,
        }
    }

    /// Takes the store's answer to a call that began at `asked`. A list that it lacks is kept for `ttl`, since a
    /// new leader has none at first.
    pub(crate) fn learn(&self, reports: &[Unsettled], asked: Instant, now: Instant, ttl: Duration) {
        let others = &mut self.lock().others;
        others.retain(|_, report| match report.messages {
            _ if asked <= report.received => true,
            Some(_) => asked < *report.missing.get_or_insert(now) + ttl,
            None => false,
        });
        for report in reports {
            if is_empty(report) {
                others.remove(&report.lease_epoch);
                continue;
            }
            let entry =
                |it: &UnsettledMessage| Some((it.queue_id.parse().ok()?, it.recipients.clone()));
            let messages = report.messages.iter().filter_map(entry);
            let kept = Report {
                messages: (!report.unknown).then(|| messages.collect()),
                received: now,
                missing: None,
            };
            others.insert(report.lease_epoch, kept);
        }
    }

    /// The claimed recipients of a message; `None` if any remote one may be. Ask before reading the message: a
    /// claim ends after its `Settle`, so the records of the others are then current.
    pub(crate) fn claimed(&self, id: QueueId) -> Option<Vec<u32>> {
        let state = self.lock();
        let own = state.own.values().filter_map(|flights| flights.get(&id));
        let mut claimed: Vec<u32> = own.flat_map(|it| it.remote_recipients()).collect();
        for report in state.others.values() {
            claimed.extend(report.messages.as_ref()?.get(&id).into_iter().flatten());
        }
        Some(claimed)
    }

    /// Whether no recipient is claimed.
    pub(crate) fn are_done(&self) -> bool {
        let state = self.lock();
        let mut own = state.own.values().flat_map(HashMap::values);
        state.others.is_empty() && own.all(|flight| flight.remote_recipients().is_empty())
    }
}

/// Whether a report claims no recipient.
pub(crate) fn is_empty(report: &Unsettled) -> bool {
    !report.unknown && report.messages.is_empty()
}

#[cfg(test)]
mod tests {
    use postino_types::ShardId;

    use super::*;

    #[test]
    fn a_claim_ends_with_an_empty_report_or_after_a_silence() {
        let id = QueueId::mint(ShardId::new(1), 1, 1).expect("an id");
        let report = |unknown, messages| {
            [Unsettled {
                lease_epoch: 1,
                messages,
                unknown,
            }]
        };
        let message = UnsettledMessage {
            queue_id: id.to_string(),
            recipients: vec![3],
        };
        let listed = report(false, vec![message]);
        let (predecessors, start) = (Predecessors::default(), Instant::now());
        let after = |second, reports: &[Unsettled]| {
            let at = start + Duration::from_secs(second);
            predecessors.learn(reports, at, at, Duration::from_secs(7));
            predecessors.claimed(id)
        };
        assert_eq!(after(1, &report(true, vec![])), None);
        assert_eq!(after(0, &[]), None, "an overtaken answer");
        assert_eq!(after(2, &[]), Some(vec![]));
        assert_eq!(after(3, &listed), Some(vec![3]));
        assert_eq!(after(4, &report(false, vec![])), Some(vec![]));
        assert_eq!(after(5, &listed), Some(vec![3]));
        assert_eq!(after(20, &[]), Some(vec![3]), "a new leader");
        predecessors.acquired(LeaseEpoch::new(3));
        assert_eq!(after(40, &[]), Some(vec![3]), "an outage");
        assert_eq!(after(46, &[]), Some(vec![3]));
        assert!(!predecessors.are_done());
        assert_eq!(after(47, &[]), Some(vec![]));
        assert!(predecessors.are_done());
    }
}
