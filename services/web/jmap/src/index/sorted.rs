//! A sorted set in shared blocks: a clone copies no item, and a change copies one block.

use std::sync::Arc;

/// Items of a new block. A block splits at twice as many.
const BLOCK: usize = 256;

/// An item of a [`Sorted`].
pub(super) trait Keyed: Clone {
    type Key: Ord + Copy;

    fn key(&self) -> Self::Key;
}

/// Items in order of their distinct keys. No block is empty.
#[derive(Clone)]
pub(super) struct Sorted<T> {
    blocks: Vec<Arc<Vec<T>>>,
    len: usize,
}

impl<T> Default for Sorted<T> {
    fn default() -> Self {
        Self {
            blocks: Vec::new(),
            len: 0,
        }
    }
}

impl<T: Keyed> Sorted<T> {
    pub(super) fn new(mut items: Vec<T>) -> Self {
        items.sort_unstable_by_key(T::key);
        let blocks = items.chunks(BLOCK).map(|block| Arc::new(block.to_vec()));
        Self {
            blocks: blocks.collect(),
            len: items.len(),
        }
    }

    pub(super) fn len(&self) -> usize {
        self.len
    }

    /// The memory of the blocks, with their unused capacity.
    pub(super) fn octets(&self) -> usize {
        // The counters of the `Arc`, the `Vec`, and two allocations.
        let head = 2 * size_of::<usize>() + size_of::<Vec<T>>() + 2 * super::ALLOCATION;
        let blocks = self.blocks.iter();
        let blocks = blocks.map(|block| head + block.capacity() * size_of::<T>());
        self.blocks.capacity() * size_of::<usize>() + blocks.sum::<usize>()
    }

    /// The first block that does not end below the key.
    fn block_of(&self, key: T::Key) -> usize {
        let is_below = |block: &Arc<Vec<T>>| block.last().is_some_and(|last| last.key() < key);
        self.blocks.partition_point(is_below)
    }

    pub(super) fn get(&self, key: T::Key) -> Option<&T> {
        let block = self.blocks.get(self.block_of(key))?;
        block.get(block.binary_search_by_key(&key, T::key).ok()?)
    }

    pub(super) fn iter(&self) -> impl DoubleEndedIterator<Item = &T> {
        self.blocks.iter().flat_map(|block| block.iter())
    }

    /// The items from `first` to `last`, both included.
    pub(super) fn range(&self, first: T::Key, last: T::Key) -> impl DoubleEndedIterator<Item = &T> {
        let end = self.blocks.len().min(self.block_of(last) + 1);
        let blocks = self.blocks[self.block_of(first)..end].iter();
        blocks.flat_map(move |block| {
            let start = block.partition_point(|item| item.key() < first);
            let end = block.partition_point(|item| item.key() <= last);
            block[start..end].iter()
        })
    }

    /// Adds an item, or replaces the one with its key.
    pub(super) fn insert(&mut self, item: T) {
        if self.blocks.is_empty() {
            self.blocks.push(Arc::default());
        }
        let place = self.block_of(item.key()).min(self.blocks.len() - 1);
        let block = Arc::make_mut(&mut self.blocks[place]);
        match block.binary_search_by_key(&item.key(), T::key) {
            Ok(at) => block[at] = item,
            Err(at) => {
                // Doubling would leave up to half of each changed block unused.
                if block.len() == block.capacity() {
                    block.reserve_exact(BLOCK / 16);
                }
                block.insert(at, item);
                self.len += 1;
            }
        }
        if block.len() >= 2 * BLOCK {
            let upper = block.split_off(BLOCK);
            block.shrink_to_fit();
            self.blocks.insert(place + 1, Arc::new(upper));
        }
    }

    pub(super) fn remove(&mut self, key: T::Key) -> Option<T> {
        let place = self.block_of(key);
        let block = self.blocks.get_mut(place)?;
        let at = block.binary_search_by_key(&key, T::key).ok()?;
        let item = Arc::make_mut(block).remove(at);
        if block.is_empty() {
            self.blocks.remove(place);
        }
        self.len -= 1;
        Some(item)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    impl Keyed for u64 {
        type Key = Self;

        fn key(&self) -> Self {
            *self
        }
    }

    #[test]
    fn it_equals_a_set_after_any_history() {
        let (mut sorted, mut set) = (Sorted::default(), BTreeSet::new());
        let mut seed = 1_u64;
        for step in 0..20_000 {
            seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            let key = (seed >> 33) % 2000;
            if step < 3000 || step % 50 == 0 {
                sorted.insert(key);
                set.insert(key);
            } else {
                assert_eq!(sorted.remove(key), set.take(&key));
            }
            assert_eq!(sorted.get(key + 1), set.get(&(key + 1)));
            if step % 100 == 0 {
                let found = sorted.range(key, key + 700).rev();
                assert!(found.eq(set.range(key..=key + 700).rev()));
            }
        }
        assert!(sorted.iter().eq(&set));
        assert_eq!(sorted.len(), set.len());
    }

    #[test]
    fn a_change_copies_one_block() {
        let old = Sorted::new((0..10_000_u64).collect());
        let mut new = old.clone();
        new.insert(10_000);
        let pairs = old.blocks.iter().zip(&new.blocks);
        assert_eq!(pairs.filter(|(a, b)| !Arc::ptr_eq(a, b)).count(), 1);
        assert_eq!((old.get(10_000), new.get(10_000)), (None, Some(&10_000)));
    }
}
