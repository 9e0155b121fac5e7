//! Passes free places and seats on to parked entries.

use postino_types::{Flow, ShardId};

use super::{Board, Ticket};
use crate::lines::line::{HEADS, Key, State};

impl Board {
    /// Takes a shard's next woken entry, by turns, and the flow of its seat. The caller must release both.
    pub(crate) fn next_woken(&mut self, shard: ShardId) -> Option<(Ticket, Option<Flow>)> {
        let shard = self.shards.get_mut(&shard)?;
        loop {
            let (flow, ticket) = shard.woken.pop()?;
            if let Some(entry) = self.entries.get_mut(&ticket) {
                let seat = entry.has_seat().then_some(flow);
                entry.state = State::Loaded;
                shard.waiting -= 1;
                return Some((ticket, seat));
            }
        }
    }

    /// Takes a seat if the flow may have another. A flow that waits for one may not.
    pub(crate) fn take_seat(&mut self, flow: Flow) -> bool {
        self.seats.shares.try_take(flow)
    }

    pub(crate) fn release_seat(&mut self, flow: Flow, now_ms: u64) {
        self.seats.shares.release(flow);
        self.pass_seats(now_ms);
    }

    /// Gives the free seats to the lines that wait, one for each turn.
    pub(super) fn pass_seats(&mut self, now_ms: u64) {
        while let Some((flow, key)) = self.seats.next_request() {
            if self.wake_next(&key, Some(flow), now_ms) {
                self.seats.request(flow, &key);
            }
        }
    }

    /// Gives a line's free places to its parked entries, and removes the line if it is empty.
    pub(super) fn advance(&mut self, key: &Key, now_ms: u64) {
        while self.wake_next(key, None, now_ms) {}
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

    /// Wakes the next entry of a line, or of one flow in it. False if none can be woken.
    fn wake_next(&mut self, key: &Key, only: Option<Flow>, now_ms: u64) -> bool {
        while let Some((flow, ticket)) = self.next_parked(key, only) {
            let Some(mut entry) = self.take(ticket) else {
                continue;
            };
            (entry.state, entry.since_ms) = (State::Woken, now_ms);
            self.insert(ticket, entry);
            if let Some(shard) = self.shards.get_mut(&ticket.id.shard()) {
                shard.woken.push(flow, ticket);
                self.to_notify.insert(ticket.id.shard());
            }
            return true;
        }
        false
    }

    /// A flow that lacks only a seat requests one, and leaves the place to other flows.
    fn next_parked(&mut self, key: &Key, only: Option<Flow>) -> Option<(Flow, Ticket)> {
        let line = self.lines.get_mut(key)?;
        if line.all.places >= self.limits.places {
            return None;
        }
        let (heads, flows) = (line.heads(self.limits, self.places), &line.flows);
        let first = line.first_window;
        let has_place = |flow: Flow| flows.get(&flow).is_none_or(|it| it.has_room(heads, first));
        line.turns.pop_where(|flow| {
            if only.is_some_and(|it| it != flow) || !has_place(flow) {
                return false;
            }
            let lacks_seat = key.needs_seat() && !self.seats.shares.admits(flow);
            if lacks_seat {
                self.seats.request(flow, key);
            }
            !lacks_seat
        })
    }
}
