//! The state of all lines, without a clock, a lock or I/O.
//!
//! | State of an entry | Has a place | Next |
//! |---|---|---|
//! | `Parked` | no | `Woken`, when a place and a seat are free and it is its turn |
//! | `Woken` | yes | `Loaded`, when its shard starts a task for it |
//! | `Loaded` | yes | removed, when its attempt starts or its task gives the place back |
//!
//! A line with parked entries has a place in use or has requested a seat, so it moves again when one is freed.

mod queries;
mod waking;

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::convert::Infallible;
use std::ops::RangeInclusive;

use postino_types::{Flow, QueueId, ShardId};

use super::line::{Entry, HEADS, Key, Line, SLOW_MS, State, first_window};
use super::seats::Seats;
use super::{Arrival, Deadlines, Limits, Unrouted};
use crate::Turns;

/// Names an entry. No number is used twice.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Ticket {
    pub(super) id: QueueId,
    number: u64,
}

impl Ticket {
    fn all_of(id: QueueId) -> RangeInclusive<Self> {
        let ticket = |number| Self { id, number };
        ticket(0)..=ticket(u64::MAX)
    }
}

/// The entry that a group of recipients already has.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Standing {
    New,
    /// The entry brings a wake-up of its own.
    Waiting(Ticket),
    /// The entry's place belongs to the caller.
    Woken(Ticket),
}

/// What becomes of a group that arrives at a line.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verdict<P> {
    /// It has this place, and goes on to the site's owner.
    Placed(P),
    /// It has an entry, and is woken when its turn comes.
    Parked,
    /// Its lifetime has ended in a lane with configured limits. It has no entry any more.
    Expired,
    /// The process has too many entries.
    Full,
    /// Its shard is leaving this process.
    Closed,
}

/// A shard whose lease this process holds.
#[derive(Debug, Default)]
struct Shard {
    epoch: u64,
    /// May still hold the tickets of removed entries.
    woken: Turns<Ticket>,
    /// Its entries that are not loaded.
    waiting: usize,
}

#[derive(Debug)]
pub(super) struct Board {
    limits: Limits,
    entries: BTreeMap<Ticket, Entry>,
    lines: HashMap<Key, Line>,
    shards: HashMap<ShardId, Shard>,
    places: usize,
    seats: Seats,
    last_number: u64,
    /// The shards that have newly woken entries. The caller drains it.
    pub(super) to_notify: BTreeSet<ShardId>,
}

impl Board {
    pub(super) fn new(limits: Limits) -> Self {
        let places = limits.places.max(1);
        Self {
            limits: Limits { places, ..limits },
            entries: BTreeMap::new(),
            lines: HashMap::new(),
            shards: HashMap::new(),
            places: 0,
            seats: Seats::new(limits.active),
            last_number: 0,
            to_notify: BTreeSet::new(),
        }
    }

    /// Accepts entries of a shard from now on.
    pub(super) fn open(&mut self, shard: ShardId, epoch: u64) {
        self.shards.entry(shard).or_default().epoch = epoch;
    }

    /// Removes a shard's entries, unless it has a newer lease. Loaded entries stay with their tasks.
    pub(super) fn close(&mut self, shard: ShardId, epoch: u64, now_ms: u64) {
        if self.shards.get(&shard).is_none_or(|it| it.epoch != epoch) {
            return;
        }
        let waiting = self.of_shard(shard);
        let waiting = waiting.filter(|(_, entry)| entry.state != State::Loaded);
        let tickets: Vec<Ticket> = waiting.map(|(ticket, _)| *ticket).collect();
        // All go first, so that none of them gets a freed place.
        let removed = tickets.into_iter().filter_map(|ticket| self.take(ticket));
        let keys: Vec<Key> = removed.map(|entry| entry.key).collect();
        self.shards.remove(&shard);
        self.pass_seats(now_ms);
        for key in &keys {
            self.advance(key, now_ms);
        }
    }

    /// Gives a group a place in its lane, or parks it.
    pub(super) fn arrive(
        &mut self,
        arrival: &Arrival<'_>,
        standing: Standing,
        now_ms: u64,
    ) -> Verdict<Ticket> {
        if !self.shards.contains_key(&arrival.id.shard()) {
            return Verdict::Closed;
        }
        let key = Key::Lane(arrival.lane.into());
        // The entries of a line share its name.
        let known = self.lines.get_key_value(&key).map(|(key, _)| key.clone());
        let key = known.unwrap_or(key);
        let mut left = None;
        if let Standing::Waiting(ticket) | Standing::Woken(ticket) = standing
            && let Some(entry) = self.entries.get_mut(&ticket)
        {
            let is_own = standing == Standing::Woken(ticket);
            if is_own && entry.key == key {
                let line = self.lines.get(&key);
                let flow = line.and_then(|line| line.flows.get(&entry.flow));
                // The time of the read does not count: a slow store calls for more places, not fewer.
                (entry.since_ms, entry.depth) = (now_ms, flow.map_or(1, |it| it.places));
                return Verdict::Placed(ticket);
            }
            if !is_own && entry.state != State::Parked {
                return Verdict::Parked;
            }
            if entry.key == key {
                let expiry_ms = self
                    .limits
                    .expiry_ms(arrival.lane_deadlines(), entry.since_ms);
                entry.review_ms = expiry_ms.min(arrival.deadlines.notice_ms);
                entry.route_key = arrival.route_key;
                if now_ms < expiry_ms {
                    return Verdict::Parked;
                }
                self.release(ticket, now_ms);
                return Verdict::Expired;
            }
            left = self.take(ticket).map(|entry| entry.key);
        }
        let verdict = self.join(arrival, &key, left.is_some(), now_ms);
        if let Some(left) = left {
            let is_same_route = arrival.route_key != 0 && left == Key::Unread(arrival.route_key);
            if is_same_route && verdict == Verdict::Parked {
                self.merge(&left, &key);
            }
            self.advance(&left, now_ms);
        }
        self.advance(&key, now_ms);
        verdict
    }

    /// Adds an entry to a lane's line. A group that has waited before goes to the front of its flow.
    fn join(
        &mut self,
        arrival: &Arrival<'_>,
        key: &Key,
        has_waited: bool,
        now_ms: u64,
    ) -> Verdict<Ticket> {
        let limits = self.limits;
        let line = self.lines.entry(key.clone()).or_default();
        line.is_limited = arrival.is_limited;
        line.first_window = arrival.interval_ms.map(first_window);
        let flow = line.flows.get(&arrival.flow).copied().unwrap_or_default();
        let has_place = flow.parked == 0
            && line.all.places < limits.places
            && flow.has_room(line.heads(limits, self.places), line.first_window);
        if !has_place && self.is_full(flow.parked) {
            return Verdict::Full;
        }
        let ticket = self.ticket(arrival.id);
        let mut entry = self.entry(key.clone(), arrival.flow, arrival.lane_deadlines(), now_ms);
        entry.recipient = Some(arrival.recipient);
        entry.route_key = arrival.route_key;
        if has_place {
            (entry.state, entry.depth) = (State::Loaded, flow.places + 1);
            self.insert(ticket, entry);
            return Verdict::Placed(ticket);
        }
        let is_ahead = has_waited || arrival.id.unix_millis() < flow.newest_ms;
        let turns = &mut self.insert(ticket, entry).turns;
        match is_ahead {
            true => turns.push_front(arrival.flow, ticket),
            false => turns.push(arrival.flow, ticket),
        }
        Verdict::Parked
    }

    /// Whether a flow with this many parked entries in a line gets no other. The last fifth is for short flows.
    fn is_full(&self, parked: usize) -> bool {
        let reserve = match parked < HEADS {
            true => self.limits.entries / 4,
            false => 0,
        };
        self.entries.len() >= self.limits.entries.saturating_add(reserve)
    }

    /// Parks a message that got no seat. Its groups share one entry, which keeps its position if it is read again.
    pub(super) fn park_unrouted(&mut self, message: Unrouted, now_ms: u64) -> Verdict<Infallible> {
        if !self.shards.contains_key(&message.id.shard()) {
            return Verdict::Closed;
        }
        let key = Key::Unrouted(message.flow);
        let mut own = self.entries.range_mut(Ticket::all_of(message.id));
        if let Some((_, entry)) = own.rfind(|(_, it)| it.key == key && it.state != State::Loaded) {
            (entry.route_key, entry.review_ms) = (message.route_key, message.notice_ms);
            return Verdict::Parked;
        }
        if self.is_full(self.lines.get(&key).map_or(0, |line| line.all.parked)) {
            return Verdict::Full;
        }
        let deadlines = Deadlines {
            notice_ms: message.notice_ms,
            expiry_ms: u64::MAX,
        };
        let entry = self.entry(key, message.flow, deadlines, now_ms);
        self.park_whole(message.id, message.route_key, entry, now_ms);
        Verdict::Parked
    }

    /// Parks a due message that has not been read. False if it is refused.
    pub(super) fn park_unread(
        &mut self,
        id: QueueId,
        (flow, route_key): (Flow, u64),
        deadlines: Deadlines,
        now_ms: u64,
    ) -> bool {
        if self.free_entries() == 0 || !self.shards.contains_key(&id.shard()) {
            return false;
        }
        let entry = self.entry(Key::Unread(route_key), flow, deadlines, now_ms);
        self.park_whole(id, route_key, entry, now_ms);
        true
    }

    /// Adds an entry that stands for a whole message.
    fn park_whole(&mut self, id: QueueId, route_key: u64, mut entry: Entry, now_ms: u64) {
        let (key, flow, ticket) = (entry.key.clone(), entry.flow, self.ticket(id));
        entry.route_key = route_key;
        let line = self.insert(ticket, entry);
        line.is_limited = true;
        line.turns.push(flow, ticket);
        self.advance(&key, now_ms);
    }

    /// Moves the parked entries of one line to the end of another.
    fn merge(&mut self, from: &Key, to: &Key) {
        let Some(line) = self.lines.get_mut(from) else {
            return;
        };
        let mut moving = std::mem::take(&mut line.turns);
        while let Some((flow, ticket)) = moving.pop() {
            if let Some(mut entry) = self.take(ticket) {
                entry.key = to.clone();
                self.insert(ticket, entry).turns.push(flow, ticket);
            }
        }
    }

    /// Finds the entry of each remote group that a read has produced, and removes the entries that stand for no
    /// group. The entries of recipients in flight are left alone.
    pub(super) fn standings(
        &mut self,
        id: QueueId,
        own: Option<Ticket>,
        groups: &[&[u32]],
        in_flight: &BTreeSet<u32>,
        now_ms: u64,
    ) -> Vec<Standing> {
        let mut standings = vec![Standing::New; groups.len()];
        let mut tickets: Vec<Ticket> = self.of(id).map(|(ticket, _)| *ticket).collect();
        if tickets.is_empty() {
            return standings;
        }
        tickets.sort_by_key(|ticket| Some(*ticket) != own);
        let mut group_of = HashMap::new();
        for (index, recipients) in groups.iter().enumerate() {
            group_of.extend(recipients.iter().map(|recipient| (*recipient, index)));
        }
        let first = groups.first().and_then(|group| group.first()).copied();
        for ticket in tickets {
            let Some(entry) = self.entries.get_mut(&ticket) else {
                continue;
            };
            if entry.recipient.is_some_and(|it| in_flight.contains(&it)) {
                continue;
            }
            let is_own = Some(ticket) == own;
            let may_match = match entry.key {
                Key::Lane(_) => true,
                Key::Unread(route_key) => is_own && route_key != 0,
                Key::Unrouted(_) if groups.is_empty() && in_flight.is_empty() => false,
                // It may stand for any of these recipients.
                Key::Unrouted(_) => continue,
            };
            let recipient = entry.recipient.or(first);
            let index = recipient.and_then(|it| group_of.get(&it)).copied();
            match index.filter(|index| may_match && standings[*index] == Standing::New) {
                Some(index) => {
                    entry.recipient = recipient;
                    standings[index] = match is_own {
                        true => Standing::Woken(ticket),
                        false => Standing::Waiting(ticket),
                    };
                }
                None if entry.state == State::Loaded => {}
                None => self.release(ticket, now_ms),
            }
        }
        standings
    }

    /// Removes an entry, if it still exists, and passes its place on.
    pub(super) fn release(&mut self, ticket: Ticket, now_ms: u64) {
        self.remove(ticket, now_ms, |line, entry, _| line.ended(entry));
    }

    /// Like [`Self::release`], for an attempt that has got its turn at the site.
    pub(super) fn start(&mut self, ticket: Ticket, now_ms: u64) {
        self.remove(ticket, now_ms, Line::started);
    }

    fn remove(&mut self, ticket: Ticket, now_ms: u64, adapt: fn(&mut Line, &Entry, u64)) {
        let Some(entry) = self.take(ticket) else {
            return;
        };
        if let Some(line) = self.lines.get_mut(&entry.key)
            && entry.state == State::Loaded
        {
            let waited_ms = now_ms.saturating_sub(entry.since_ms);
            line.is_slow = waited_ms >= SLOW_MS;
            adapt(line, &entry, waited_ms);
        }
        if entry.has_seat() {
            self.pass_seats(now_ms);
        }
        self.advance(&entry.key, now_ms);
    }

    /// Removes the entries of a message that no task owns.
    pub(super) fn forget(&mut self, id: QueueId, now_ms: u64) {
        let waiting = self.of(id).filter(|(_, it)| it.state != State::Loaded);
        let tickets: Vec<Ticket> = waiting.map(|(ticket, _)| *ticket).collect();
        for ticket in tickets {
            self.release(ticket, now_ms);
        }
    }

    fn ticket(&mut self, id: QueueId) -> Ticket {
        self.last_number += 1;
        let number = self.last_number;
        Ticket { id, number }
    }

    fn entry(&self, key: Key, flow: Flow, deadlines: Deadlines, now_ms: u64) -> Entry {
        let expiry_ms = self.limits.expiry_ms(deadlines, now_ms);
        Entry {
            key,
            flow,
            state: State::Parked,
            recipient: None,
            route_key: 0,
            since_ms: now_ms,
            depth: 0,
            review_ms: expiry_ms.min(deadlines.notice_ms),
        }
    }

    /// Adds an entry to the counts. The caller gives a parked one its turn in the line that is returned.
    fn insert(&mut self, ticket: Ticket, entry: Entry) -> &mut Line {
        let line = self.lines.entry(entry.key.clone()).or_default();
        let flow = line.flows.entry(entry.flow).or_default();
        *line.all.of(entry.state) += 1;
        *flow.of(entry.state) += 1;
        if entry.state != State::Parked {
            self.places += 1;
            flow.newest_ms = flow.newest_ms.max(ticket.id.unix_millis());
        }
        if let Some(shard) = self.shards.get_mut(&ticket.id.shard()) {
            shard.waiting += usize::from(entry.state != State::Loaded);
        }
        if entry.has_seat() {
            self.seats.shares.take(entry.flow);
        }
        self.entries.insert(ticket, entry);
        line
    }

    /// The reverse of [`Self::insert`]. The caller advances the entry's line, and passes its seat on.
    fn take(&mut self, ticket: Ticket) -> Option<Entry> {
        let entry = self.entries.remove(&ticket)?;
        if entry.has_seat() {
            self.seats.shares.release(entry.flow);
        }
        self.places -= usize::from(entry.state != State::Parked);
        if let Some(shard) = self.shards.get_mut(&ticket.id.shard()) {
            shard.waiting -= usize::from(entry.state != State::Loaded);
        }
        if let Some(line) = self.lines.get_mut(&entry.key)
            && let Some(flow) = line.flows.get_mut(&entry.flow)
        {
            *line.all.of(entry.state) -= 1;
            *flow.of(entry.state) -= 1;
            if flow.total() == 0 {
                line.flows.remove(&entry.flow);
            }
        }
        Some(entry)
    }

    fn of(&self, id: QueueId) -> impl Iterator<Item = (&Ticket, &Entry)> {
        self.entries.range(Ticket::all_of(id))
    }

    fn of_shard(&self, shard: ShardId) -> impl Iterator<Item = (&Ticket, &Entry)> {
        let first = QueueId::mint(shard, 0, 0).into_iter();
        let rest = first.flat_map(move |id| self.entries.range(Ticket { id, number: 0 }..));
        rest.take_while(move |(ticket, _)| ticket.id.shard() == shard)
    }
}
