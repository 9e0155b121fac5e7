//! Which message of a shard is read next. The time is passed in, and there is no I/O.
//!
//! Each due recipient is in flight, has an entry in a line, has a time here, or is left to a listing. Every read
//! plans the whole message again, so a message needs only its earliest time.

#[cfg(test)]
mod tests;

use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::Arc;

use postino_types::{Flow, QueueId, ShardId};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::agenda::Agenda;
use crate::flight::Flight;
use crate::lines::{Deadlines, Lines, Place, Seat};
use crate::schedule::Schedule;

/// A listing with more unseen due messages than this is a backlog, which is read by turns.
const BACKLOG: usize = 64;

/// Concurrent reads for reviews. A command for a whole line must not delay new mail.
const REVIEWS: usize = 16;

/// The store's due time for a message that is held or removed.
const NEVER_MS: u64 = u64::MAX;

/// When a letter comes up again.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Next {
    /// Never: it is settled.
    Done,
    /// At this time, which the store knows; Unix milliseconds.
    Scheduled(u64),
    /// At this time, which only this process knows; Unix milliseconds.
    Postponed(u64),
}

impl Next {
    /// The earlier of two.
    pub fn earlier(self, other: Self) -> Self {
        match (self, other) {
            (Self::Done, next) | (next, Self::Done) => next,
            (a, b) if a.at() <= b.at() => a,
            (_, b) => b,
        }
    }

    /// The time in Unix milliseconds; `u64::MAX` for never.
    pub fn at(self) -> u64 {
        match self {
            Self::Done => u64::MAX,
            Self::Scheduled(at) | Self::Postponed(at) => at,
        }
    }
}

/// A row of the index.
#[derive(Debug, Clone, Copy)]
pub struct Due {
    /// The message.
    pub id: QueueId,
    /// Its earliest time, in Unix milliseconds.
    pub due_ms: u64,
    /// The flow and the route key, if the store has described the message.
    pub hints: Option<(Flow, u64)>,
}

/// A reason to read a message.
pub struct Wake {
    /// The message.
    pub id: QueueId,
    /// Its recipients that are in an attempt.
    pub flight: Arc<Flight>,
    /// When an operator may have asked for the attempt, in Unix milliseconds.
    pub asked_ms: Option<u64>,
    /// The place that one of its groups has got.
    pub place: Option<Place>,
    /// The seat that came with the place.
    pub seat: Option<Seat>,
    /// The record may have changed, or a deadline has passed: parked groups are routed again.
    pub is_review: bool,
    /// To be dropped after the read.
    pub reading: Option<OwnedSemaphorePermit>,
}

/// The wake-ups of one shard under one lease.
pub struct Plans {
    shard: ShardId,
    lines: Arc<Lines>,
    schedule: Schedule,
    horizon_ms: u64,
    /// The part of the due-time index that is in memory.
    pub agenda: Agenda,
    /// The times of messages that are in flight or parked. The index has only a message's earliest time, so no
    /// listing would bring these back.
    pinned: Agenda,
    reviews: BTreeSet<QueueId>,
    reading: Arc<Semaphore>,
    /// The messages that have tasks, and how many.
    flights: HashMap<QueueId, (Arc<Flight>, usize)>,
    /// The source of the last wake-up. The sources take turns.
    source: u8,
}

impl Plans {
    /// `waiting` and `horizon_ms` are the values of `queue.waiting_messages` and `queue.horizon`.
    pub fn new(
        shard: ShardId,
        lines: Arc<Lines>,
        schedule: Schedule,
        waiting: usize,
        horizon_ms: u64,
    ) -> Self {
        Self {
            shard,
            lines,
            schedule,
            horizon_ms,
            agenda: Agenda::new(waiting),
            pinned: Agenda::new(usize::MAX),
            reviews: BTreeSet::new(),
            reading: Arc::new(Semaphore::new(REVIEWS)),
            flights: HashMap::new(),
            source: 0,
        }
    }

    /// Notes an event of the store: a message has arrived, or its record has changed.
    pub fn told(&mut self, id: QueueId, due_ms: u64, now: u64) {
        if due_ms > now {
            self.lines.forget(id);
            self.agenda.note(id, due_ms);
            // A hold or a removal must reach an attempt that still waits for its site.
            if due_ms == NEVER_MS && self.flights.contains_key(&id) {
                self.reviews.insert(id);
            }
        } else if self.is_under_way(id) {
            self.reviews.insert(id);
        } else {
            self.agenda.told(id, due_ms, now);
        }
    }

    /// Notes a part of the due-time index.
    pub fn listed(&mut self, listed: Vec<Due>, now: u64) {
        let mut unseen = Vec::new();
        for due in listed {
            if self.flights.contains_key(&due.id) {
                continue;
            }
            match (self.lines.route_key(due.id), due.hints) {
                // The event of an operator's command may have been lost.
                (Some(known), Some((_, route_key))) if route_key == 0 || route_key != known => {
                    self.reviews.insert(due.id);
                }
                (Some(_), _) => {}
                (None, _) if due.due_ms <= now && !self.agenda.has(due.id) => unseen.push(due),
                (None, _) => self.agenda.note_listed(due.id, due.due_ms, now),
            }
        }
        let is_backlog = unseen.len() > BACKLOG;
        for Due { id, due_ms, hints } in unseen {
            let deadlines = Deadlines::new(&self.schedule, id.unix_millis());
            let hints = hints.unwrap_or_default();
            if !(is_backlog && self.lines.park_unread(id, hints, deadlines, now)) {
                self.agenda.note_listed(id, due_ms, now);
            }
        }
    }

    /// Has the parked messages read that a listing of the whole index lacks: the event of their removal may have
    /// been lost. The listing began at `began_ms`.
    pub fn review_missing(&mut self, listed: &[Due], began_ms: u64) {
        let parked = self.lines.parked_before(self.shard, began_ms);
        let mut missing: HashSet<QueueId> = parked.into_iter().collect();
        for due in listed {
            missing.remove(&due.id);
        }
        self.reviews.extend(missing);
    }

    /// Has the parked messages read whose delay notice or expiry is due.
    pub fn review_late(&mut self, now: u64) {
        let late = self.lines.due_for_review(self.shard, now);
        self.reviews.extend(late);
    }

    /// Notes when some recipients of a message come up again.
    pub fn plan(&mut self, id: QueueId, next: Next) {
        match next {
            Next::Done | Next::Scheduled(NEVER_MS) => {}
            Next::Scheduled(at_ms) | Next::Postponed(at_ms) if self.is_under_way(id) => {
                self.pinned.postpone(id, at_ms);
            }
            Next::Scheduled(at_ms) => self.agenda.note(id, at_ms),
            Next::Postponed(at_ms) => self.agenda.postpone(id, at_ms),
        }
    }

    /// Notes the end of the task that a [`Wake`] has started.
    pub fn ended(&mut self, id: QueueId, next: Next, now: u64) {
        if let Some((_, tasks)) = self.flights.get_mut(&id) {
            *tasks -= 1;
            if *tasks == 0 {
                self.flights.remove(&id);
            }
        }
        self.plan(id, next);
        if self.pinned.has(id)
            && !self.is_under_way(id)
            && let Some(at_ms) = self.pinned.remove(id)
            && at_ms <= now.saturating_add(self.horizon_ms)
        {
            self.agenda.postpone(id, at_ms);
        }
    }

    /// Whether [`Self::next_wake`] may return something.
    pub fn has_work(&self, now: u64) -> bool {
        self.next_due_ms().is_some_and(|due_ms| due_ms <= now)
            || (self.has_reviews() && self.reading.available_permits() > 0)
            || self.lines.has_woken(self.shard)
    }

    /// The next message to read. The caller starts a task for it, and reports its end.
    pub fn next_wake(&mut self, now: u64) -> Option<Wake> {
        let (id, woken, reading) = (0..4).find_map(|_| {
            self.source = (self.source + 1) % 4;
            match self.source {
                0 => Some((self.agenda.first_due(now)?, None, None)),
                1 => Some((self.pinned.first_due(now)?, None, None)),
                2 => {
                    let (place, seat) = self.lines.next_woken(self.shard)?;
                    Some((place.id(), Some((place, seat)), None))
                }
                _ => {
                    let id = *self.reviews.first()?;
                    let reading = Arc::clone(&self.reading).try_acquire_owned().ok()?;
                    Some((id, None, Some(reading)))
                }
            }
        })?;
        let (place, seat) = woken.unzip();
        let asked_ms = self.agenda.take_asked(id);
        self.agenda.remove(id);
        self.pinned.remove(id);
        let (flight, tasks) = self.flights.entry(id).or_default();
        *tasks += 1;
        Some(Wake {
            id,
            flight: Arc::clone(flight),
            asked_ms,
            place,
            seat: seat.flatten(),
            is_review: self.reviews.remove(&id),
            reading,
        })
    }

    /// The earliest time that is planned, in Unix milliseconds.
    pub fn next_due_ms(&self) -> Option<u64> {
        let times = [self.agenda.next_due_ms(), self.pinned.next_due_ms()];
        times.into_iter().flatten().min()
    }

    /// Whether a message waits for a review.
    pub fn has_reviews(&self) -> bool {
        !self.reviews.is_empty()
    }

    /// The number of entries in lines that no task owns.
    pub fn parked(&self) -> usize {
        self.lines.parked(self.shard)
    }

    /// The number of messages that have a task.
    pub fn active(&self) -> usize {
        self.flights.len()
    }

    /// The messages that have a task.
    pub fn flights(&self) -> HashMap<QueueId, Arc<Flight>> {
        let flights = self.flights.iter();
        flights.map(|(id, it)| (*id, Arc::clone(&it.0))).collect()
    }

    fn is_under_way(&self, id: QueueId) -> bool {
        self.flights.contains_key(&id) || self.lines.route_key(id).is_some()
    }
}
