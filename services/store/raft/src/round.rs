//! Commit rounds: the shards of a busy node propose together, so that they share frames and syncs.
//!
//! A proposal that finds a round under way waits for its end, or for [`LONGEST`]. So a shard without a
//! quorum holds up the others only briefly.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::Notify;

use super::runtime::{self, Instant, timeout_at};
use super::sync::SyncQueue;

/// How long proposals wait for a round at most.
const LONGEST: Duration = Duration::from_millis(8);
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
}

/// An entry's place in a round, until it is dropped.
pub(crate) struct Ticket {
    rounds: Arc<Rounds>,
    number: u64,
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
            state.busy_until = now + BUSY;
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
        state.deadline = now + LONGEST;
        state.entries = 0;
        self.sync.expect(std::mem::take(&mut state.waiting));
    }

    fn ticket(self: &Arc<Self>, state: &mut State) -> Ticket {
        state.entries += 1;
        Ticket {
            rounds: Arc::clone(self),
            number: state.number,
        }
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
