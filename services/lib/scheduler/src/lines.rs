//! The lines in which a lease holder's messages wait for their lanes (see `decisions/scheduler.md`).
//!
//! A group of remote recipients needs a place in its lane's line before it goes to the site's owner. Without one
//! it is parked: its task ends, and a small entry remains. A freed place goes to the next entry by turns, whose
//! shard then reads the message again. An entry is only a wake-up: the store's record decides what is sent.
//!
//! A task also needs a seat before it routes remote recipients. Seats are the part of the process's active messages
//! that remote mail may use, and flows share them. A message without one is parked in the same way.

mod board;
mod line;
mod seats;
#[cfg(test)]
mod tests;

use std::collections::{BTreeSet, HashMap};
use std::convert::Infallible;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use postino_types::{Flow, QueueId, ShardId};
use tokio::sync::Notify;

use self::board::{Board, Standing};
pub use self::board::{Ticket, Verdict};
use crate::schedule::{Schedule, millis};

/// The entries that a process keeps, as a multiple of `queue.waiting_messages`.
pub const ENTRIES_PER_WAITING: usize = 25;

/// The bounds of the lines.
#[derive(Debug, Clone, Copy)]
pub struct Limits {
    /// Places in one line.
    pub places: usize,
    /// The value of `queue.active_messages`.
    pub active: usize,
    /// Entries in all lines.
    pub entries: usize,
    /// An entry expires only after it has waited for this long, since the queue itself may have been down.
    pub grace_ms: u64,
}

impl Limits {
    fn expiry_ms(&self, deadlines: Deadlines, since_ms: u64) -> u64 {
        let least_ms = since_ms.saturating_add(self.grace_ms);
        deadlines.expiry_ms.max(least_ms)
    }
}

/// When a waiting message needs attention, in Unix milliseconds.
#[derive(Debug, Clone, Copy)]
pub struct Deadlines {
    /// `u64::MAX` if no delay notice will be due.
    pub notice_ms: u64,
    /// The end of its lifetime.
    pub expiry_ms: u64,
}

impl Deadlines {
    /// For a message whose sender has had no delay notice.
    pub fn new(schedule: &Schedule, accepted_ms: u64) -> Self {
        let notice_ms = schedule.delay_notice.map_or(u64::MAX, millis);
        Self {
            notice_ms: accepted_ms.saturating_add(notice_ms),
            expiry_ms: schedule.expiry_ms(accepted_ms),
        }
    }

    /// The deadlines that apply in a lane. A message expires untried only under configured limits.
    pub fn in_lane(self, is_limited: bool) -> Self {
        let expiry_ms = if is_limited { self.expiry_ms } else { u64::MAX };
        Self { expiry_ms, ..self }
    }
}

/// A routed group of recipients that asks for a place.
#[derive(Debug, Clone, Copy)]
pub struct Arrival<'a> {
    /// The message.
    pub id: QueueId,
    /// One of the recipients.
    pub recipient: u32,
    /// Decides when the group gets its turn.
    pub flow: Flow,
    /// The lane's name.
    pub lane: &'a str,
    /// Whether configured limits apply to the lane.
    pub is_limited: bool,
    /// The time between two starts, if a rate is configured.
    pub interval_ms: Option<u64>,
    /// As `Letter::route_key`.
    pub route_key: u64,
    /// The deadlines of the recipients.
    pub deadlines: Deadlines,
}

impl Arrival<'_> {
    fn lane_deadlines(&self) -> Deadlines {
        self.deadlines.in_lane(self.is_limited)
    }
}

/// A message that was read, but got no seat for its remote recipients.
#[derive(Debug, Clone, Copy)]
pub struct Unrouted {
    /// The message.
    pub id: QueueId,
    /// Decides when it gets a seat.
    pub flow: Flow,
    /// As `Letter::route_key`.
    pub route_key: u64,
    /// As in [`Deadlines`].
    pub notice_ms: u64,
}

/// A message that waits in a lane, and the length of that line.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Waits {
    /// The message.
    pub id: QueueId,
    /// The lane's name.
    pub lane: String,
    /// The entries of all flows.
    pub all: usize,
}

/// The entry that a loaded group already has.
pub enum Turn {
    /// It has none.
    New,
    /// It is parked, or another task has been woken for it.
    Waiting(Ticket),
    /// This task was woken for it.
    Woken(Place),
}

impl Turn {
    /// Until when the group has waited in a lane, in Unix milliseconds; `u64::MAX` if it still does.
    pub fn in_lane_until_ms(&self) -> Option<u64> {
        match self {
            Self::New => None,
            Self::Waiting(_) => Some(u64::MAX),
            Self::Woken(place) => place.in_lane_until_ms(),
        }
    }
}

/// A place in a line. Dropping it passes it on.
pub struct Place {
    lines: Arc<Lines>,
    ticket: Ticket,
}

impl Place {
    /// The message that has the place.
    pub fn id(&self) -> QueueId {
        self.ticket.id
    }

    /// For a place that has caused a read: until when the message was parked in a lane, in Unix milliseconds.
    pub fn in_lane_until_ms(&self) -> Option<u64> {
        self.lines.lock().board.woken_ms(self.ticket)
    }

    /// A function that passes the place on when the attempt starts.
    pub fn releaser(&self) -> impl FnOnce() + Send + use<> {
        let (lines, ticket) = (Arc::clone(&self.lines), self.ticket);
        move || lines.change(|board| board.start(ticket, (lines.clock)()))
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        self.lines.release(self.ticket);
    }
}

/// A task's right to route and try remote recipients. Dropping it passes it on.
pub struct Seat {
    lines: Arc<Lines>,
    flow: Flow,
}

impl Drop for Seat {
    fn drop(&mut self) {
        let now = (self.lines.clock)();
        self.lines
            .change(|board| board.release_seat(self.flow, now));
    }
}

/// All lines of a process.
pub struct Lines {
    shared: Mutex<Shared>,
    clock: fn() -> u64,
}

struct Shared {
    board: Board,
    signals: HashMap<ShardId, Arc<Notify>>,
}

impl Lines {
    /// `clock` returns Unix milliseconds. A guard reads it when it is dropped.
    pub fn new(limits: Limits, clock: fn() -> u64) -> Arc<Self> {
        let shared = Mutex::new(Shared {
            board: Board::new(limits),
            signals: HashMap::new(),
        });
        Arc::new(Self { shared, clock })
    }

    /// Accepts a shard's messages under a lease. The signal is notified when one of them gets a place.
    pub fn open(&self, shard: ShardId, epoch: u64) -> Arc<Notify> {
        let mut shared = self.lock();
        shared.board.open(shard, epoch);
        Arc::clone(shared.signals.entry(shard).or_default())
    }

    /// Removes the entries that were made under a lease, and accepts no more.
    pub fn close(&self, shard: ShardId, epoch: u64) {
        self.change(|board| board.close(shard, epoch, (self.clock)()));
    }

    /// A seat, unless the flow has its share.
    pub fn try_seat(self: &Arc<Self>, flow: Flow) -> Option<Seat> {
        let is_taken = self.change(|board| board.take_seat(flow));
        is_taken.then(|| self.seat(flow))
    }

    /// Parks a group whose task has no seat. The group leaves its lane, since its route may have changed.
    pub fn park_unrouted(&self, message: Unrouted, turn: Turn, now: u64) -> Verdict<Infallible> {
        if let Turn::Waiting(ticket) = turn {
            self.release(ticket);
        }
        self.change(|board| board.park_unrouted(message, now))
    }

    /// Gives a group a place in its lane, or parks it.
    pub fn enter(self: &Arc<Self>, arrival: &Arrival<'_>, turn: Turn, now: u64) -> Verdict<Place> {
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
    pub fn turns(
        &self,
        id: QueueId,
        mut place: Option<Place>,
        groups: &[&[u32]],
        in_flight: &BTreeSet<u32>,
    ) -> Vec<Turn> {
        let own = place.as_ref().map(|place| place.ticket);
        let standings =
            self.change(|board| board.standings(id, own, groups, in_flight, (self.clock)()));
        let turn = |standing: Standing| match standing {
            Standing::New => Turn::New,
            Standing::Waiting(ticket) => Turn::Waiting(ticket),
            Standing::Woken(_) => place.take().map_or(Turn::New, Turn::Woken),
        };
        standings.into_iter().map(turn).collect()
    }

    /// Removes the entries of a message that no task owns.
    pub fn forget(&self, id: QueueId) {
        self.change(|board| board.forget(id, (self.clock)()));
    }

    /// The next place that a message of this shard has got, with a seat if it is known to need one.
    pub(crate) fn next_woken(self: &Arc<Self>, shard: ShardId) -> Option<(Place, Option<Seat>)> {
        let (ticket, seat) = self.change(|board| board.next_woken(shard))?;
        Some((self.place(ticket), seat.map(|flow| self.seat(flow))))
    }

    /// Whether [`Self::next_woken`] may return a place.
    pub(crate) fn has_woken(&self, shard: ShardId) -> bool {
        self.lock().board.has_woken(shard)
    }

    /// The number of a shard's entries that no task owns.
    pub fn parked(&self, shard: ShardId) -> usize {
        self.lock().board.parked(shard)
    }

    /// How many more unread messages can be parked.
    pub fn free_entries(&self) -> usize {
        self.lock().board.free_entries()
    }

    /// The route key of a message that has an entry.
    pub fn route_key(&self, id: QueueId) -> Option<u64> {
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
    pub fn waiting(&self, ids: &[QueueId]) -> Vec<Waits> {
        let shared = self.lock();
        ids.iter().flat_map(|id| shared.board.waits(*id)).collect()
    }

    /// The number of messages that wait in each lane, parked or at the site's owner.
    pub fn lengths(&self) -> Vec<(String, usize)> {
        self.lock().board.lengths()
    }

    fn place(self: &Arc<Self>, ticket: Ticket) -> Place {
        let lines = Arc::clone(self);
        Place { lines, ticket }
    }

    fn seat(self: &Arc<Self>, flow: Flow) -> Seat {
        let lines = Arc::clone(self);
        Seat { lines, flow }
    }

    fn release(&self, ticket: Ticket) {
        self.change(|board| board.release(ticket, (self.clock)()));
    }

    /// No [`Place`] or [`Seat`] may be dropped inside `edit`, which runs under the lock.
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
        self.shared.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
