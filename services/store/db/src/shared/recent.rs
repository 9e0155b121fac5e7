//! The shared bodies that a node has handled last, in memory.

use std::collections::hash_map::Entry;
use std::collections::{HashMap, VecDeque};

use bytes::Bytes;

use super::ShareId;

/// The most that it holds, however large the block cache is.
const BYTES: usize = 32 << 20;
/// Calls of [`Recent::age`] that a body outlasts.
const TICKS: u64 = 5;

#[derive(Default)]
pub(super) struct Recent {
    bodies: HashMap<ShareId, Bytes>,
    /// Oldest first, each with the tick at which it came.
    order: VecDeque<(ShareId, u64)>,
    bytes: usize,
    limit: usize,
    tick: u64,
}

impl Recent {
    /// Takes up to a quarter of the block cache's size, in addition to it.
    pub(super) fn beside(block_cache: usize) -> Self {
        Self {
            limit: BYTES.min(block_cache / 4),
            ..Self::default()
        }
    }

    pub(super) fn get(&self, id: ShareId) -> Option<Bytes> {
        self.bodies.get(&id).cloned()
    }

    pub(super) fn insert(&mut self, id: ShareId, bytes: &Bytes) {
        if let Entry::Vacant(place) = self.bodies.entry(id) {
            self.bytes += place.insert(bytes.clone()).len();
            self.order.push_back((id, self.tick));
            self.trim();
        }
    }

    pub(super) fn age(&mut self) {
        self.tick += 1;
        self.trim();
    }

    fn trim(&mut self) {
        while let Some(&(id, came)) = self.order.front()
            && (self.bytes > self.limit || came + TICKS < self.tick)
        {
            self.order.pop_front();
            self.bytes -= self.bodies.remove(&id).map_or(0, |bytes| bytes.len());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bodies_go_by_size_and_age() {
        let (mut recent, half) = (Recent::beside(usize::MAX), Bytes::from(vec![0; BYTES / 2]));
        let ids = [1, 2, 3].map(|byte| ShareId([byte; 16]));
        for id in [ids[0], ids[1], ids[1], ids[2]] {
            recent.insert(id, &half);
        }
        assert_eq!(ids.map(|id| recent.get(id).is_some()), [false, true, true]);
        (0..TICKS).for_each(|_| recent.age());
        assert_eq!(recent.bytes, BYTES);
        recent.age();
        assert_eq!((recent.bytes, recent.get(ids[2])), (0, None));
    }
}
