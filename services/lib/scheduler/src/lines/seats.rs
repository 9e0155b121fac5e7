//! The part of `queue.active_messages` that remote mail may use.

use std::collections::HashSet;

use postino_types::Flow;

use super::line::Key;
use crate::Turns;
use crate::shares::Shares;

/// The seats in use, and the lines that wait for one. Flows take turns, and so do the lines of a flow.
#[derive(Debug)]
pub(super) struct Seats {
    pub(super) shares: Shares,
    /// The lines in which a flow lacks only a seat. A line may have moved or emptied since.
    turns: Turns<Key>,
    /// The content of `turns`.
    waiting: HashSet<(Flow, Key)>,
}

impl Seats {
    /// Leaves a quarter of the active messages for reads and local deliveries.
    pub(super) fn new(active: usize) -> Self {
        Self {
            shares: Shares::new(active - active.div_ceil(4)),
            turns: Turns::default(),
            waiting: HashSet::new(),
        }
    }

    /// Has a line wait for a seat of this flow, unless it already does.
    pub(super) fn request(&mut self, flow: Flow, key: &Key) {
        if self.waiting.insert((flow, key.clone())) {
            self.turns.push(flow, key.clone());
        }
    }

    pub(super) fn is_awaited(&self, flow: Flow, key: &Key) -> bool {
        self.waiting.contains(&(flow, key.clone()))
    }

    /// Removes the next request whose flow may take a seat.
    pub(super) fn next_request(&mut self) -> Option<(Flow, Key)> {
        let request = self.shares.next_of(&mut self.turns)?;
        self.waiting.remove(&request);
        Some(request)
    }
}
