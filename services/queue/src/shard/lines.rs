//! The lines in which a lease holder's messages wait for their lanes (see `decisions/scheduler.md`).
//!
//! A group of remote recipients needs a place in its lane's line before it goes to the site's owner. Without one
//! it is parked: its task ends, and a small entry remains. A freed place goes to the next entry by turns, whose
//! shard then reads the message again. An entry is only a wake-up: the store's record decides what is sent.

mod board;
#[cfg(test)]
mod tests;

use std::collections::{BTreeSet, HashMap};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use postino_clock::now_ms;
use postino_proto::Flow;
use postino_types::{QueueId, ShardId};
use tokio::sync::Notify;

pub(crate) use self::board::Verdict;
use self::board::{Board, Standing, Ticket};
use crate::schedule::{Schedule, millis};

/// The entries that a process keeps, as a multiple of `queue.waiting_messages`.
pub(crate) const ENTRIES_PER_WAITING: usize = 25;

/// The bounds of the lines.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Limits {
    /// Places in one line.
    pub(crate) places: usize,
    /// The value of `queue.active_messages`.
    pub(crate) active: usize,
    /// Entries in all lines.
    pub(crate) entries: usize,
    /// An entry expires only after it has waited for this long, since the queue itself may have been down.
    pub(crate) grace_ms: u64,
}

impl Limits {
    fn expiry_ms(&self, deadlines: Deadlines, since_ms: u64) -> u64 {
        let least_ms = since_ms.saturating_add(self.grace_ms);
        deadlines.expiry_ms.max(least_ms)
    }
}

/// When a waiting message needs attention, in Unix milliseconds.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Deadlines {
    /// `u64::MAX` if no delay notice will be due.
    pub(crate) notice_ms: u64,
    pub(crate) expiry_ms: u64,
}

impl Deadlines {
    /// For a message whose sender has had no delay notice.
    pub(crate) fn new(schedule: &Schedule, accepted_ms: u64) -> Self {
        let notice_ms = schedule.delay_notice.map_or(u64::MAX, millis);
        Self {
            notice_ms: accepted_ms.saturating_add(notice_ms),
            expiry_ms: schedule.expiry_ms(accepted_ms),
        }
    }
}

/// A routed group of recipients that asks for a place.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Arrival<'a> {
    pub(crate) id: QueueId,
    /// One of the recipients.
    pub(crate) recipient: u32,
    pub(crate) flow: Flow,
    pub(crate) lane: &'a str,
    /// Whether configured limits apply to the lane.
    pub(crate) is_limited: bool,
    /// The time between two starts, if a rate is configured.
    pub(crate) interval_ms: Option<u64>,
    /// As `Letter::route_key`.
    pub(crate) route_key: u64,
    pub(crate) deadlines: Deadlines,
}

/// A message that waits in a lane, and the length of that line.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Waits {
    pub(crate) id: QueueId,
    pub(crate) lane: String,
    /// The entries of all flows.
    pub(crate) all: usize,
}

/// The entry that a loaded group already has.
pub(crate) enum Turn {
    New,
    /// It is parked, or another task has been woken for it.
    Waiting(Ticket),
    Woken(Place),
}

/// A place in a line. Dropping it passes it on.
pub(crate) struct Place {
    lines: Arc<Lines>,
    ticket: Ticket,
}

impl Place {
    pub(crate) fn id(&self) -> QueueId {
        self.ticket.id
    }

    /// A function that passes the place on when the attempt starts.
    pub(crate) fn releaser(&self) -> impl FnOnce() + Send + use<> {
        let (lines, ticket) = (Arc::clone(&self.lines), self.ticket);
        move || lines.change(|board| board.start(ticket, now_ms()))
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        self.lines.release(self.ticket);
    }
}

/// All lines of a process.
pub(crate) struct Lines(Mutex<Shared>);

struct Shared {
    board: Board,
    signals: HashMap<ShardId, Arc<Notify>>,
}

impl Lines {
    pub(crate) fn new(limits: Limits) -> Arc<Self> {
        Arc::new(Self(Mutex::new(Shared {
            board: Board::new(limits),
            signals: HashMap::new(),
        })))
    }

    /// Accepts a shard's messages under a lease. The signal is notified when one of them gets a place.
    pub(crate) fn open(&self, shard: ShardId, epoch: u64) -> Arc<Notify> {
        let mut shared = self.lock();
        shared.board.open(shard, epoch);
        Arc::clone(shared.signals.entry(shard).or_default())
    }

    /// Removes the entries that were made under a lease, and accepts no more.
    pub(crate) fn close(&self, shard: ShardId, epoch: u64) {
        self.change(|board| board.close(shard, epoch, now_ms()));
    }

    /// Gives a group a place in its lane, or parks it.
    pub(crate) fn enter(
        self: &Arc<Self>,
        arrival: &Arrival<'_>,
        turn: Turn,
        now: u64,
    ) -> Verdict<Place> {
        let (standing, own) = match turn {
            Turn::New => (Standing::New, None),
            Turn::Waiting(ticket) => (Standing::Waiting(ticket), None),
            Turn::Woken(place) => (Standing::Woken(place.ticket), Some(place)),
        };
        match self.change(|board| board.arrive(arrival, standing, now)) {
            Verdict::Placed(ticket) => {
                let own = own.filter(|place| place.ticket == ticket);
                Verdict::Placed(own.unwrap_or_else(|| self.place(ticket)))
            }
            Verdict::Parked => Verdict::Parked,
            Verdict::Expired => Verdict::Expired,
            Verdict::Full => Verdict::Full,
            Verdict::Closed => Verdict::Closed,
        }
    }

    /// Parks a due message by its flow and route key, without a read. False if it is refused.
    pub(crate) fn park_unread(
        &self,
        id: QueueId,
        hints: (Flow, u64),
        deadlines: Deadlines,
        now: u64,
    ) -> bool {
        self.change(|board| board.park_unread(id, hints, deadlines, now))
    }

    /// The turn of each remote group that a read has produced. `place` is the one that caused the read; it is
    /// passed on if its group is gone.
    pub(crate) fn turns(
        &self,
        id: QueueId,
        mut place: Option<Place>,
        groups: &[&[u32]],
        in_flight: &BTreeSet<u32>,
    ) -> Vec<Turn> {
        let own = place.as_ref().map(|place| place.ticket);
        let standings = self.change(|board| board.standings(id, own, groups, in_flight, now_ms()));
        let turn = |standing: Standing| match standing {
            Standing::New => Turn::New,
            Standing::Waiting(ticket) => Turn::Waiting(ticket),
            Standing::Woken(_) => place.take().map_or(Turn::New, Turn::Woken),
        };
        standings.into_iter().map(turn).collect()
    }

    /// Removes the entries of a message that no task owns.
    pub(crate) fn forget(&self, id: QueueId) {
        self.change(|board| board.forget(id, now_ms()));
    }

    /// The next place that a message of this shard has got.
    pub(crate) fn next_woken(self: &Arc<Self>, shard: ShardId) -> Option<Place> {
        let ticket = self.change(|board| board.next_woken(shard))?;
        Some(self.place(ticket))
    }

    /// Whether [`Self::next_woken`] may return a place.
    pub(crate) fn has_woken(&self, shard: ShardId) -> bool {
        self.lock().board.has_woken(shard)
    }

    /// The number of a shard's entries that no task owns.
    pub(crate) fn parked(&self, shard: ShardId) -> usize {
        self.lock().board.parked(shard)
    }

    /// How many more unread messages can be parked.
    pub(crate) fn free_entries(&self) -> usize {
        self.lock().board.free_entries()
    }

    /// The route key of a message that has an entry.
    pub(crate) fn route_key(&self, id: QueueId) -> Option<u64> {
        self.lock().board.route_key(id)
    }

    /// The parked messages of a shard that may need a delay notice, or have expired.
    pub(crate) fn due_for_review(&self, shard: ShardId, now: u64) -> Vec<QueueId> {
        self.lock().board.due_for_review(shard, now)
    }

    /// The messages of a shard that were parked before a time, and still are.
    pub(crate) fn parked_before(&self, shard: ShardId, before_ms: u64) -> Vec<QueueId> {
        self.lock().board.parked_before(shard, before_ms)
    }

    /// The lanes in which these messages wait, parked or at the site's owner.
    pub(crate) fn waiting(&self, ids: &[QueueId]) -> Vec<Waits> {
        let shared = self.lock();
        ids.iter().flat_map(|id| shared.board.waits(*id)).collect()
    }

    /// The number of messages that wait in each lane, parked or at the site's owner.
    pub(crate) fn lengths(&self) -> Vec<(String, usize)> {
        self.lock().board.lengths()
    }

    fn place(self: &Arc<Self>, ticket: Ticket) -> Place {
        let lines = Arc::clone(self);
        Place { lines, ticket }
    }

    fn release(&self, ticket: Ticket) {
        self.change(|board| board.release(ticket, now_ms()));
    }

    /// No [`Place`] may be dropped inside `edit`, which runs under the lock.
    fn change<R>(&self, edit: impl FnOnce(&mut Board) -> R) -> R {
        let mut shared = self.lock();
        let result = edit(&mut shared.board);
        while let Some(shard) = shared.board.to_notify.pop_first() {
            if let Some(signal) = shared.signals.get(&shard) {
                signal.notify_one();
            }
        }
        result
    }

    fn lock(&self) -> MutexGuard<'_, Shared> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
