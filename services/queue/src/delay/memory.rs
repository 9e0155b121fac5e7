//! What a lease holder remembers of waits that no commit records. It is bounded, and ends with the lease: without
//! it, a wait is divided by what the store and the lines know.

use std::collections::HashMap;
use std::ops::Range;
use std::sync::{Mutex, MutexGuard, PoisonError};

use postino_proto::mail::v1::{Delay, DelayStep};
use postino_types::QueueId;

use super::wait::{Cause, Failure, Read, Stretch};
use crate::lease::Vacancy;

/// The most recipients, and the most failures, that are remembered for one shard. That takes about 2 MiB.
const MOST: usize = 4096;
/// When the memory is full, entries of this age go: their messages may have left the queue without a read.
const STALE_MS: u64 = 600_000;

/// A recipient that was read, and then parked or postponed.
#[derive(Debug, Clone)]
pub(super) struct Waiting {
    /// Its attempts then. A later outcome has a newer delay.
    pub(super) attempts: u32,
    pub(super) delay: Delay,
    /// The long stretches of `delay` that have no span yet.
    pub(super) unshown: Vec<Stretch>,
    /// Why it waits from the end of `delay`.
    pub(super) cause: Cause,
}

/// Shared by the tasks of one shard. Times are Unix milliseconds.
#[derive(Debug)]
pub(crate) struct Waits {
    vacancy: Vacancy,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    recipients: HashMap<(QueueId, u32), Waiting>,
    failures: HashMap<QueueId, Failure>,
    interruption: Range<u64>,
    forgotten_ms: u64,
    pruned_ms: u64,
}

impl State {
    fn prune_if_full(&mut self, now_ms: u64) {
        let is_full = self.recipients.len().max(self.failures.len()) >= MOST;
        if is_full && now_ms.abs_diff(self.pruned_ms) >= STALE_MS / 10 {
            let oldest_ms = now_ms.saturating_sub(STALE_MS);
            self.recipients
                .retain(|_, it| it.delay.until_ms() > oldest_ms);
            self.failures.retain(|_, it| it.since_ms > oldest_ms);
            (self.pruned_ms, self.forgotten_ms) = (now_ms, now_ms);
        }
    }
}

impl Waits {
    pub(crate) fn new(vacancy: Vacancy) -> Self {
        let state = Mutex::default();
        Self { vacancy, state }
    }

    /// The shard's events have stopped.
    pub(crate) fn interrupted(&self, since_ms: u64) {
        let interruption = &mut self.lock().interruption;
        if interruption.end != u64::MAX {
            *interruption = since_ms..u64::MAX;
        }
    }

    /// The shard's events arrive again.
    pub(crate) fn resumed(&self, now_ms: u64) {
        let interruption = &mut self.lock().interruption;
        interruption.end = interruption.end.min(now_ms);
    }

    /// The facts of a read, which took the time of `call`. The store has said at `told_ms` that the message is due.
    pub(crate) fn read(&self, id: QueueId, told_ms: Option<u64>, call: &Delay) -> Read {
        let mut state = self.lock();
        Read {
            told_ms: told_ms.unwrap_or(0),
            ms: call.since_ms..call.until_ms(),
            failover_ms: call.step_ms(DelayStep::Failover),
            failure: state.failures.remove(&id),
            vacancy: self.vacancy,
            interruption: state.interruption.clone(),
            forgotten_ms: state.forgotten_ms,
        }
    }

    /// Because of a failure in the cluster, the message must be read again.
    pub(crate) fn failed(&self, id: QueueId, read: &Read, in_lane_until_ms: Option<u64>) {
        let failure = read.failure.unwrap_or(Failure {
            since_ms: read.ms.start,
            in_lane_until_ms,
        });
        let mut state = self.lock();
        state.prune_if_full(read.ms.end);
        if state.failures.len() < MOST {
            state.failures.insert(id, failure);
        }
    }

    /// Removes and returns what is remembered of a recipient.
    pub(super) fn take(&self, id: QueueId, recipient: u32) -> Option<Waiting> {
        self.lock().recipients.remove(&(id, recipient))
    }

    pub(super) fn keep(&self, id: QueueId, recipient: u32, waiting: Waiting) {
        let (mut state, now_ms) = (self.lock(), waiting.delay.until_ms());
        state.prune_if_full(now_ms);
        if state.recipients.len() < MOST {
            state.recipients.insert((id, recipient), waiting);
        } else {
            state.forgotten_ms = now_ms;
        }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use postino_types::ShardId;

    use super::*;

    fn id() -> QueueId {
        QueueId::mint(ShardId::new(1), 1, 1).expect("fits")
    }

    #[test]
    fn a_full_memory_says_so_and_drops_stale_entries() {
        let waits = Waits::new(Vacancy::default());
        let keep = |recipient: u32, now_ms: u64| {
            let waiting = Waiting {
                attempts: 0,
                delay: Delay::since(now_ms),
                unshown: Vec::new(),
                cause: Cause::LINE,
            };
            waits.keep(id(), recipient, waiting);
        };
        (0..5_000).for_each(|recipient| keep(recipient, 7));
        assert!(waits.take(id(), 4_999).is_none());
        assert_eq!(waits.read(id(), None, &Delay::since(8)).forgotten_ms, 7);
        keep(4_999, 7 + STALE_MS);
        assert!(waits.take(id(), 4_999).is_some() && waits.take(id(), 0).is_none());
    }

    #[test]
    fn repeated_failures_count_from_the_first() {
        let waits = Waits::new(Vacancy::default());
        let read = |now_ms| waits.read(id(), None, &Delay::since(now_ms));
        waits.resumed(5);
        for now_ms in [10, 20] {
            waits.interrupted(now_ms);
            waits.failed(id(), &read(now_ms), None);
        }
        waits.resumed(25);
        let last = read(30);
        assert_eq!(last.failure.map(|it| it.since_ms), Some(10));
        assert_eq!(last.interruption, 10..25);
        assert!(read(40).failure.is_none());
    }
}
