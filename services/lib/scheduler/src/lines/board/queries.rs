//! What shards and operators read from the board.

use postino_types::{QueueId, ShardId};

use super::{Board, Ticket};
use crate::lines::Waits;
use crate::lines::line::{Key, State};

impl Board {
    pub(crate) fn has_woken(&self, shard: ShardId) -> bool {
        let shard = self.shards.get(&shard);
        shard.is_some_and(|it| !it.woken.is_empty())
    }

    /// The number of a shard's entries that no task owns.
    pub(crate) fn parked(&self, shard: ShardId) -> usize {
        self.shards.get(&shard).map_or(0, |it| it.waiting)
    }

    pub(crate) fn free_entries(&self) -> usize {
        self.limits.entries.saturating_sub(self.entries.len())
    }

    /// The route key of a message that has an entry.
    pub(crate) fn route_key(&self, id: QueueId) -> Option<u64> {
        self.of(id).next().map(|(_, entry)| entry.route_key)
    }

    /// When an entry got its place in a lane. `None` if it has waited for a seat or a read instead.
    pub(crate) fn woken_ms(&self, ticket: Ticket) -> Option<u64> {
        let entry = self.entries.get(&ticket)?;
        matches!(entry.key, Key::Lane(_)).then_some(entry.since_ms)
    }

    /// The parked messages of a shard that may need a delay notice, or have expired.
    pub(crate) fn due_for_review(&self, shard: ShardId, now_ms: u64) -> Vec<QueueId> {
        let due = self.of_shard(shard).filter(|(_, entry)| {
            // An unread message is read soon anyway, unless it waits for a seat.
            entry.review_ms <= now_ms
                && entry.state == State::Parked
                && (matches!(entry.key, Key::Lane(_))
                    || self.seats.is_awaited(entry.flow, &entry.key))
        });
        due.map(|(ticket, _)| ticket.id).collect()
    }

    /// The messages of a shard that were parked before a time, and still are.
    pub(crate) fn parked_before(&self, shard: ShardId, before_ms: u64) -> Vec<QueueId> {
        let entries = self.of_shard(shard);
        let old = entries.filter(|(_, it)| it.state == State::Parked && it.since_ms < before_ms);
        old.map(|(ticket, _)| ticket.id).collect()
    }

    /// The lanes in which a message waits, each once.
    pub(crate) fn waits(&self, id: QueueId) -> Vec<Waits> {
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
    pub(crate) fn lengths(&self) -> Vec<(String, usize)> {
        let lanes = self.lines.iter().filter_map(|(key, line)| match key {
            Key::Lane(lane) => Some((lane.to_string(), line.all.total())),
            Key::Unread(_) | Key::Unrouted(_) => None,
        });
        lanes.collect()
    }
}
