//! The state of all lines, without a clock, a lock or I/O.
//!
//! | State of an entry | Has a place | Next |
//! |---|---|---|
//! | `Parked` | no | `Woken`, when a place is free and it is its turn |
//! | `Woken` | yes | `Loaded`, when its shard starts a task for it |
//! | `Loaded` | yes | removed, when its attempt starts or its task gives the place back |
//!
//! A line with parked entries always has a place in use, so the line moves again when that place is freed.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use postino_proto::Flow;
use postino_types::{QueueId, ShardId};

use super::{Arrival, Deadlines, Limits, Waits};
use postino_scheduler::Turns;

/// The places of one flow in a line. A fast line gives more: parking would only cost a second read.
pub(super) const HEADS: usize = 16;

/// A line is slow while its places are held for this long. The site's owner then reads each message again anyway.
const SLOW_MS: u64 = 1_000;

/// The fewest places of a flow: one message waits at the site while the next is read.
const FEWEST_HEADS: usize = 2;

/// A flow gets as many places as start within this time.
const TARGET_MS: u64 = 500;

/// A flow loses places once a message has waited at the site for this long, shortly before it would be read again.
const LATE_MS: u64 = 800;

/// Names an entry. No number is used twice.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Ticket {
    pub(super) id: QueueId,
    number: u64,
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
pub(crate) enum Verdict<P> {
    /// It has this place, and goes on to the site's owner.
    Placed(P),
    /// It has an entry, and is woken when its turn comes.
    Parked,
    /// Its lifetime has ended in the line. It has no entry any more.
    Expired,
    /// The process has too many entries.
    Full,
    /// Its shard is leaving this process.
    Closed,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
enum Key {
    Lane(Arc<str>),
    /// Listed messages with this route key, whose lane is not known yet. The key 0 is any route.
    Unread(u64),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    Parked,
    Woken,
    Loaded,
}

#[derive(Debug)]
struct Entry {
    key: Key,
    flow: Flow,
    state: State,
    /// One recipient of the group. `None` until the message has been read.
    recipient: Option<u32>,
    route_key: u64,
    /// When it was parked, got its place, or went to the site's owner.
    since_ms: u64,
    /// The places of its flow when it went to the site's owner, its own included.
    depth: usize,
    /// When it must be read for a delay notice or its expiry.
    review_ms: u64,
}

#[derive(Debug, Default)]
struct Line {
    /// May still hold the tickets of removed entries.
    turns: Turns<Ticket>,
    all: Count,
    flows: HashMap<Flow, Count>,
    is_limited: bool,
    /// The window of a new flow, if a rate is configured.
    first_window: Option<usize>,
    is_slow: bool,
}

#[derive(Debug, Clone, Copy, Default)]
struct Count {
    parked: usize,
    places: usize,
    /// The time in the newest queue id that has got a place.
    newest_ms: u64,
    /// The most places, as learnt from the waits of a flow's messages.
    window: Option<usize>,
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
    last_number: u64,
    /// The shards that have newly woken entries. The caller drains it.
    pub(super) to_notify: BTreeSet<ShardId>,
}

impl Count {
    fn of(&mut self, state: State) -> &mut usize {
        match state {
            State::Parked => &mut self.parked,
            State::Woken | State::Loaded => &mut self.places,
        }
    }

    fn total(&self) -> usize {
        self.parked + self.places
    }

    /// Whether a flow may take another place.
    fn has_room(&self, heads: usize, first_window: Option<usize>) -> bool {
        let window = self.window.or(first_window).unwrap_or(usize::MAX);
        self.places < heads.min(window)
    }
}

impl Line {
    /// Adapts a flow's window to the time for which one of its messages has waited at the site. Without a wait
    /// the window doubles, so a site with free connections soon gets enough messages.
    fn started(&mut self, entry: &Entry, waited_ms: u64) {
        let Some(flow) = self.flows.get_mut(&entry.flow) else {
            return;
        };
        let in_time = (entry.depth as u64 * TARGET_MS).div_ceil(waited_ms.max(1));
        let in_time = usize::try_from(in_time).unwrap_or(usize::MAX);
        let window = flow.window.or(self.first_window).unwrap_or(usize::MAX);
        flow.window = Some(match waited_ms < LATE_MS {
            true => window.max(in_time.min(2 * entry.depth)),
            false => window.min(in_time).max(FEWEST_HEADS),
        });
    }

    /// Widens a flow's window after an attempt without a start. An owner of 0.3.0 reports none, and its
    /// deliveries keep their places.
    fn ended(&mut self, entry: &Entry) {
        if let Some(flow) = self.flows.get_mut(&entry.flow) {
            let window = flow.window.or(self.first_window);
            flow.window = window.map(|it| it.saturating_add(1));
        }
    }

    /// The most places for one flow, while the process has `places` in use.
    fn heads(&self, limits: Limits, places: usize) -> usize {
        let is_fast = !self.is_limited && !self.is_slow && places < limits.active / 4;
        match is_fast && self.all.places < limits.places - limits.places / 4 {
            true => usize::MAX,
            false => HEADS,
        }
    }
}

/// Half of the messages that start in time at this rate, since other lease holders share it.
fn first_window(interval_ms: u64) -> usize {
    let share = usize::try_from(TARGET_MS / 2 / interval_ms.max(1));
    share.unwrap_or(HEADS).clamp(FEWEST_HEADS, HEADS)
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
                let expiry_ms = self.limits.expiry_ms(arrival.deadlines, entry.since_ms);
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
        // The last fifth is for short flows.
        let most = match flow.parked < HEADS {
            true => limits.entries.saturating_add(limits.entries / 4),
            false => limits.entries,
        };
        if !has_place && self.entries.len() >= most {
            return Verdict::Full;
        }
        let ticket = self.ticket(arrival.id);
        let mut entry = self.entry(key.clone(), arrival.flow, arrival.deadlines, now_ms);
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
        let (key, ticket) = (Key::Unread(route_key), self.ticket(id));
        let mut entry = self.entry(key.clone(), flow, deadlines, now_ms);
        entry.route_key = route_key;
        let line = self.insert(ticket, entry);
        line.is_limited = true;
        line.turns.push(flow, ticket);
        self.advance(&key, now_ms);
        true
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

    /// Takes a shard's next woken entry, by turns. The caller must release it.
    pub(super) fn next_woken(&mut self, shard: ShardId) -> Option<Ticket> {
        let shard = self.shards.get_mut(&shard)?;
        loop {
            let (_, ticket) = shard.woken.pop()?;
            if let Some(entry) = self.entries.get_mut(&ticket) {
                entry.state = State::Loaded;
                shard.waiting -= 1;
                return Some(ticket);
            }
        }
    }

    pub(super) fn has_woken(&self, shard: ShardId) -> bool {
        let shard = self.shards.get(&shard);
        shard.is_some_and(|it| !it.woken.is_empty())
    }

    /// The number of a shard's entries that no task owns.
    pub(super) fn parked(&self, shard: ShardId) -> usize {
        self.shards.get(&shard).map_or(0, |it| it.waiting)
    }

    pub(super) fn free_entries(&self) -> usize {
        self.limits.entries.saturating_sub(self.entries.len())
    }

    /// The route key of a message that has an entry.
    pub(super) fn route_key(&self, id: QueueId) -> Option<u64> {
        self.of(id).next().map(|(_, entry)| entry.route_key)
    }

    /// The parked messages of a shard that may need a delay notice, or have expired.
    pub(super) fn due_for_review(&self, shard: ShardId, now_ms: u64) -> Vec<QueueId> {
        let due = self.of_shard(shard).filter(|(_, entry)| {
            entry.review_ms <= now_ms
                && entry.state == State::Parked
                && matches!(entry.key, Key::Lane(_))
        });
        due.map(|(ticket, _)| ticket.id).collect()
    }

    /// The messages of a shard that were parked before a time, and still are.
    pub(super) fn parked_before(&self, shard: ShardId, before_ms: u64) -> Vec<QueueId> {
        let entries = self.of_shard(shard);
        let old = entries.filter(|(_, it)| it.state == State::Parked && it.since_ms < before_ms);
        old.map(|(ticket, _)| ticket.id).collect()
    }

    /// The lanes in which a message waits, each once.
    pub(super) fn waits(&self, id: QueueId) -> Vec<Waits> {
        let mut waits: Vec<Waits> = Vec::new();
        for (_, entry) in self.of(id) {
            if let (Key::Lane(lane), Some(line)) = (&entry.key, self.lines.get(&entry.key))
                && waits.iter().all(|it| it.lane.as_str() != &**lane)
            {
                waits.push(Waits {
                    id,
                    lane: lane.to_string(),
                    all: line.all.total(),
                });
            }
        }
        waits
    }

    /// The number of entries in each lane, with or without a place.
    pub(super) fn lengths(&self) -> Vec<(String, usize)> {
        let lanes = self.lines.iter().filter_map(|(key, line)| match key {
            Key::Lane(lane) => Some((lane.to_string(), line.all.total())),
            Key::Unread(_) => None,
        });
        lanes.collect()
    }

    /// Gives a line's free places to its parked entries, and removes the line if it is empty.
    fn advance(&mut self, key: &Key, now_ms: u64) {
        while let Some((flow, ticket)) = self.next_parked(key) {
            let Some(mut entry) = self.take(ticket) else {
                continue;
            };
            (entry.state, entry.since_ms) = (State::Woken, now_ms);
            self.insert(ticket, entry);
            if let Some(shard) = self.shards.get_mut(&ticket.id.shard()) {
                shard.woken.push(flow, ticket);
                self.to_notify.insert(ticket.id.shard());
            }
        }
        let Some(line) = self.lines.get_mut(key) else {
            return;
        };
        if line.all.total() == 0 {
            self.lines.remove(key);
        } else if line.turns.len() > 2 * line.all.parked + HEADS {
            let entries = &self.entries;
            line.turns.retain(|_, ticket| entries.contains_key(ticket));
        }
    }

    fn next_parked(&mut self, key: &Key) -> Option<(Flow, Ticket)> {
        let line = self.lines.get_mut(key)?;
        if line.all.places >= self.limits.places {
            return None;
        }
        let (heads, flows) = (line.heads(self.limits, self.places), &line.flows);
        let first = line.first_window;
        let has_place = |flow: Flow| flows.get(&flow).is_none_or(|it| it.has_room(heads, first));
        line.turns.pop_where(has_place)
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
        self.entries.insert(ticket, entry);
        line
    }

    /// The reverse of [`Self::insert`]. The caller advances the entry's line.
    fn take(&mut self, ticket: Ticket) -> Option<Entry> {
        let entry = self.entries.remove(&ticket)?;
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
        let ticket = |number| Ticket { id, number };
        self.entries.range(ticket(0)..=ticket(u64::MAX))
    }

    fn of_shard(&self, shard: ShardId) -> impl Iterator<Item = (&Ticket, &Entry)> {
        let first = QueueId::mint(shard, 0, 0).into_iter();
        let rest = first.flat_map(move |id| self.entries.range(Ticket { id, number: 0 }..));
        rest.take_while(move |(ticket, _)| ticket.id.shard() == shard)
    }
}
