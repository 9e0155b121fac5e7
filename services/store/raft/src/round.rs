//! Commit rounds: the shards of a busy node propose together, so that they share frames and syncs.
//!
//! A proposal that finds a round under way waits for its end, or for [`LONGEST`]. So a shard without a
//! quorum holds up the others only briefly. On an overloaded node, commits take longer than that, and rounds
//! would overlap just when sharing saves most. So the limit grows with the time that commits spend in queues.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::Notify;

use super::runtime::{self, Instant, timeout_at};
use super::sync::SyncQueue;

/// How long proposals wait for a round at most, unless the node is overloaded.
const LONGEST: Duration = Duration::from_millis(8);
/// The most queueing time that counts. Twice the mean is added to [`LONGEST`].
const QUEUED: Duration = Duration::from_millis(16);
/// Bytes of a proposal that gains nothing from longer rounds. An upload needs several of them in flight.
const LARGE: usize = 256 << 10;
/// How long a node counts as busy after a proposal had to wait.
const BUSY: Duration = Duration::from_millis(50);

/// A round that begins this soon after the last one has ended follows it back to back. The messages of one
/// SMTP client go to all leaders in turn, so each node sees pauses of several commits.
const BACK_TO_BACK: Duration = Duration::from_millis(25);

/// The rounds of one node.
pub(crate) struct Rounds {
    state: Mutex<State>,
    ended: Notify,
    sync: SyncQueue,
}

struct State {
    number: u64,
    /// When the next round may begin, even if this one has not ended.
    deadline: Instant,
    /// Entries of this round that have no outcome yet.
    entries: usize,
    /// Shards that wait for the next round.
    waiting: usize,
    busy_until: Instant,
    /// Until when a round would follow the last one back to back.
    follows_until: Instant,
    serial_until: Instant,
    latency: Latency,
}

/// Separates the time that commits spend in queues from what the disks and the network take. Longer rounds
/// would only add to the latter.
#[derive(Default)]
struct Latency {
    /// The quickest commit. It drifts towards slower ones, because the quorum or the disk may change.
    base: Option<Duration>,
    /// The moving average of the time above `base`.
    queued: Duration,
}

impl Latency {
    fn record(&mut self, took: Duration, bytes: usize) {
        if bytes >= LARGE {
            self.queued = Duration::ZERO;
            return;
        }
        let base = self.base.map_or(took, |base| base.min(took));
        let above = took.saturating_sub(base);
        self.base = Some(base + above / 1024);
        self.queued = (self.queued * 7 + above.min(QUEUED)) / 8;
    }

    fn longest_round(&self) -> Duration {
        LONGEST + self.queued * 2
    }
}

/// An entry's place in a round, until it is dropped.
pub(crate) struct Ticket {
    rounds: Arc<Rounds>,
    number: u64,
    issued: Instant,
}

impl Rounds {
    pub(crate) fn new(sync: SyncQueue) -> Self {
        let now = runtime::now();
        Self {
            state: Mutex::new(State {
                number: 0,
                deadline: now,
                entries: 0,
                waiting: 0,
                busy_until: now,
                follows_until: now,
                serial_until: now,
                latency: Latency::default(),
            }),
            ended: Notify::new(),
            sync,
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether proposals have had to wait lately.
    pub(crate) fn is_busy(&self) -> bool {
        runtime::now() < self.state().busy_until
    }

    /// Whether rounds have followed each other back to back lately, as for one client that does not pause.
    pub(crate) fn is_serial(&self) -> bool {
        runtime::now() < self.state().serial_until
    }

    /// Waits until an entry may be proposed.
    pub(crate) async fn join(self: &Arc<Self>) -> Ticket {
        let ended = self.ended.notified();
        let (number, deadline) = {
            let (mut state, now) = (self.state(), runtime::now());
            if state.entries == 0 || now >= state.deadline {
                self.begin(&mut state, now);
                return self.ticket(&mut state);
            }
            state.waiting += 1;
            state.busy_until = state.deadline + BUSY;
            (state.number, state.deadline)
        };
        // Either way the wait is over.
        let _ = timeout_at(deadline, ended).await;
        let mut state = self.state();
        if state.number == number {
            self.begin(&mut state, runtime::now());
        }
        self.ticket(&mut state)
    }

    fn begin(&self, state: &mut State, now: Instant) {
        if now < state.follows_until {
            state.serial_until = now + BUSY;
        }
        state.number += 1;
        state.deadline = now + state.latency.longest_round();
        state.entries = 0;
        self.sync.expect(std::mem::take(&mut state.waiting));
    }

    fn ticket(self: &Arc<Self>, state: &mut State) -> Ticket {
        state.entries += 1;
        Ticket {
            rounds: Arc::clone(self),
            number: state.number,
            issued: runtime::now(),
        }
    }
}

impl Ticket {
    /// Records that the entry is committed and applied. `bytes` is the size of its largest proposal.
    pub(crate) fn committed(&self, bytes: usize) {
        let took = runtime::now() - self.issued;
        self.rounds.state().latency.record(took, bytes);
    }
}

impl Drop for Ticket {
    fn drop(&mut self) {
        let mut state = self.rounds.state();
        if state.number == self.number {
            state.entries -= 1;
            state.follows_until = runtime::now() + BACK_TO_BACK;
            if state.entries == 0 && state.waiting > 0 {
                self.rounds.ended.notify_waiters();
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;

    use super::*;

    #[test]
    fn rounds_grow_only_while_small_entries_are_queued() {
        let mut latency = Latency::default();
        let mut after = |commits: usize, millis: u64, bytes: usize| {
            for _ in 0..commits {
                latency.record(Duration::from_millis(millis), bytes);
            }
            latency.longest_round().as_millis()
        };
        // A distant quorum.
        assert_eq!(after(100, 30, 1), 8);
        assert_eq!(after(100, 500, 1), 39);
        assert_eq!(after(100, 30, 1), 8);
        assert_eq!(after(100, 500, 1), 39);
        assert_eq!(after(1, 500, LARGE), 8);
        // The quorum has become more distant for good.
        assert_eq!(after(20_000, 100, 1), 8);
    }

    #[tokio::test]
    async fn rounds_are_serial_only_if_one_follows_another_at_once() {
        let rounds = Arc::new(Rounds::new(SyncQueue::unattended()));
        let start = rounds.state().serial_until;
        drop(rounds.join().await);
        assert!(rounds.state().follows_until > start);
        assert!(!rounds.is_serial());
        rounds.state().follows_until = start;
        drop(rounds.join().await);
        assert!(!rounds.is_serial());
        rounds.state().follows_until += Duration::from_secs(3600);
        drop(rounds.join().await);
        assert!(rounds.state().serial_until >= start + BUSY);
        assert!(!rounds.is_busy());
    }

    #[tokio::test]
    async fn entries_that_wait_for_a_round_share_the_next_one() {
        let rounds = Arc::new(Rounds::new(SyncQueue::unattended()));
        let first = rounds.join().now_or_never().unwrap();
        rounds.state().deadline += Duration::from_secs(3600);
        assert!(!rounds.is_busy());
        let mut waiting = Box::pin(futures::future::join(rounds.join(), rounds.join()));
        assert!((&mut waiting).now_or_never().is_none());
        drop(first);
        let (second, third) = waiting.await;
        assert_eq!((second.number, third.number), (2, 2));
        // Neither is dropped, as in a shard without a quorum.
        assert_eq!(rounds.join().await.number, 3);
    }
}
