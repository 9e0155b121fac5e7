//! An ascending set of UIDs with positions, stored as runs of neighbours.
//!
//! The runs are kept in blocks that clones share. A change copies only the blocks that it touches.

use std::ops::RangeInclusive;
use std::sync::Arc;

/// Most runs in a block. Tests use a few, so that small sets have several blocks.
const BLOCK: usize = if cfg!(test) { 4 } else { 512 };

/// UIDs `first..=last`; `before` members come ahead of them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Run {
    pub(super) first: u32,
    pub(super) last: u32,
    pub(super) before: u32,
}

impl Run {
    fn len(&self) -> u32 {
        self.last - self.first + 1
    }
}

/// At least one run. Each run counts `before` from the start of the block.
#[derive(Debug, Clone)]
struct Block {
    first: u32,
    before: u32,
    runs: Arc<Vec<Run>>,
}

impl Block {
    fn len(&self) -> u32 {
        self.runs.last().map_or(0, |run| run.before + run.len())
    }

    fn last(&self) -> u32 {
        self.runs.last().map_or(self.first, |run| run.last)
    }
}

/// An ascending set of UIDs. Looking one up takes a binary search; cloning takes constant time.
#[derive(Debug, Clone, Default)]
pub struct UidRuns(Arc<Vec<Block>>);

impl PartialEq for UidRuns {
    fn eq(&self, other: &Self) -> bool {
        let same = |(a, b): (&Block, &Block)| Arc::ptr_eq(&a.runs, &b.runs) || a.runs == b.runs;
        self.len() == other.len()
            && (self.0.iter().zip(other.0.iter()).all(same) || self.ranges().eq(other.ranges()))
    }
}

impl Eq for UidRuns {}

impl UidRuns {
    /// The set of these ranges. What does not ascend is left out.
    pub fn from_ranges(ranges: impl IntoIterator<Item = RangeInclusive<u32>>) -> Self {
        let mut blocks = Vec::new();
        append_blocks(&mut blocks, ranges);
        blocks.shrink_to_fit();
        Self(Arc::new(blocks))
    }

    /// How many members there are.
    pub fn len(&self) -> u32 {
        self.0.last().map_or(0, |block| block.before + block.len())
    }

    /// Whether there are no members.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The largest member.
    pub fn last(&self) -> Option<u32> {
        self.0.last().map(Block::last)
    }

    /// The memory that it takes, shared blocks included.
    pub fn octets(&self) -> usize {
        let of_block = |block: &Block| 64 + block.runs.capacity() * size_of::<Run>();
        self.0.iter().map(of_block).sum()
    }

    /// The members as ranges, ascending.
    pub fn ranges(&self) -> impl DoubleEndedIterator<Item = RangeInclusive<u32>> + '_ {
        let runs = self.0.iter().flat_map(|block| block.runs.iter());
        runs.map(|run| run.first..=run.last)
    }

    /// Adds a member above all others; any other number is left out.
    pub fn push(&mut self, uid: u32) {
        self.push_range(uid..=uid);
    }

    pub(super) fn push_range(&mut self, range: RangeInclusive<u32>) {
        let end = self.last().unwrap_or(0);
        let last = *range.end();
        if range.is_empty() || last <= end {
            return;
        }
        let first = (*range.start()).max(end + 1);
        let blocks = Arc::make_mut(&mut self.0);
        match blocks.last_mut() {
            Some(block) if first == end + 1 || block.runs.len() < BLOCK => {
                append_run(Arc::make_mut(&mut block.runs), first, last);
            }
            _ => append_blocks(blocks, std::iter::once(first..=last)),
        }
    }

    /// The last run that starts at or below `uid`, with `before` counted from the start of the set.
    pub(super) fn run_at_or_below(&self, uid: u32) -> Option<Run> {
        let at = self.0.partition_point(|block| block.first <= uid);
        let block = &self.0[at.checked_sub(1)?];
        let at = block.runs.partition_point(|run| run.first <= uid);
        let run = block.runs[at.checked_sub(1)?];
        Some(Run {
            before: block.before + run.before,
            ..run
        })
    }

    /// How many members are below `uid`.
    pub(super) fn count_below(&self, uid: u32) -> u32 {
        self.count_below_or_at(uid.saturating_sub(1))
    }

    /// How many members are `uid` or below.
    pub(super) fn count_below_or_at(&self, uid: u32) -> u32 {
        let run = self.run_at_or_below(uid);
        run.map_or(0, |run| run.before + (run.last.min(uid) - run.first) + 1)
    }

    /// How many members are `uid` or above.
    pub fn count_from(&self, uid: u32) -> u32 {
        self.len() - self.count_below(uid)
    }

    pub(super) fn intersects(&self, range: &RangeInclusive<u32>) -> bool {
        let run = self.run_at_or_below(*range.end());
        !range.is_empty() && run.is_some_and(|run| run.last >= *range.start())
    }

    /// The position of a member, from 1.
    pub(super) fn position(&self, uid: u32) -> Option<u32> {
        let run = self.run_at_or_below(uid).filter(|run| uid <= run.last)?;
        Some(run.before + (uid - run.first) + 1)
    }

    /// The member at a position, from 1.
    pub(super) fn at(&self, position: u32) -> Option<u32> {
        let index = position.checked_sub(1)?;
        let at = self.0.partition_point(|block| block.before <= index);
        let block = &self.0[at.checked_sub(1)?];
        let index = index - block.before;
        let at = block.runs.partition_point(|run| run.before <= index);
        let run = block.runs[at.checked_sub(1)?];
        let offset = index - run.before;
        (offset < run.len()).then(|| run.first + offset)
    }

    /// The members from `first` to `last`, as ranges.
    fn within(&self, first: u32, last: u32) -> impl Iterator<Item = RangeInclusive<u32>> + '_ {
        let from = self.0.partition_point(|block| block.last() < first);
        let runs = self.0[from..].iter().flat_map(move |block| {
            &block.runs[block.runs.partition_point(|run| run.last < first)..]
        });
        runs.take_while(move |run| run.first <= last)
            .map(move |run| run.first.max(first)..=run.last.min(last))
    }

    /// Adds the members within `range` to `target`, which has none above its start.
    pub(super) fn copy_range(&self, range: &RangeInclusive<u32>, target: &mut Self) {
        for found in self.within(*range.start(), *range.end()) {
            target.push_range(found);
        }
    }

    /// Removes all members of `gone`.
    pub fn remove_all(&mut self, gone: &Self) {
        if gone.is_empty() {
            return;
        }
        let mut blocks = Vec::with_capacity(self.0.len());
        for block in self.0.iter() {
            if !gone.intersects(&(block.first..=block.last())) {
                append_block(&mut blocks, Arc::clone(&block.runs));
                continue;
            }
            let mut rest = Vec::new();
            for run in block.runs.iter() {
                let mut next = Some(run.first);
                for hole in gone.within(run.first, run.last) {
                    rest.extend(next.map(|first| first..=hole.start() - 1));
                    next = hole.end().checked_add(1);
                }
                rest.extend(next.map(|first| first..=run.last));
            }
            append_blocks(&mut blocks, rest);
        }
        self.0 = Arc::new(blocks);
    }
}

/// Adds UIDs above those of `runs`.
fn append_run(runs: &mut Vec<Run>, first: u32, last: u32) {
    let before = runs.last().map_or(0, |run| run.before + run.len());
    match runs.last_mut() {
        Some(run) if run.last + 1 == first => run.last = last,
        _ => runs.push(Run {
            first,
            last,
            before,
        }),
    }
}

fn append_block(blocks: &mut Vec<Block>, runs: Arc<Vec<Run>>) {
    let before = blocks.last().map_or(0, |block| block.before + block.len());
    if let Some(first) = runs.first().map(|run| run.first) {
        blocks.push(Block {
            first,
            before,
            runs,
        });
    }
}

/// Adds ranges as new blocks. They must not touch the last block; what does not ascend is left out.
fn append_blocks(blocks: &mut Vec<Block>, ranges: impl IntoIterator<Item = RangeInclusive<u32>>) {
    let mut end = blocks.last().map_or(0, Block::last);
    let mut runs = Vec::new();
    for range in ranges {
        if range.is_empty() || *range.end() <= end {
            continue;
        }
        let first = (*range.start()).max(end + 1);
        if runs.len() == BLOCK && first != end + 1 {
            let full = std::mem::replace(&mut runs, Vec::with_capacity(BLOCK));
            append_block(blocks, Arc::new(full));
        }
        end = *range.end();
        append_run(&mut runs, first, end);
    }
    runs.shrink_to_fit();
    append_block(blocks, Arc::new(runs));
}

#[cfg(test)]
#[expect(clippy::single_range_in_vec_init, reason = "a list of ranges")]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use std::collections::BTreeSet;

    fn runs(members: &BTreeSet<u32>) -> UidRuns {
        UidRuns::from_ranges(members.iter().map(|m| *m..=*m))
    }

    #[test]
    fn a_mailbox_without_gaps_is_one_run() {
        let set = UidRuns::from_ranges([1..=1_000_000]);
        assert_eq!(set.ranges().count(), 1);
        assert_eq!(std::mem::size_of::<Run>(), 12);
        assert_eq!(set.at(1_000_000), Some(1_000_000));
        assert_eq!(set.at(1_000_001), None);
    }

    #[test]
    fn the_last_numbers_fit() {
        let mut set = UidRuns::from_ranges([u32::MAX - 1..=u32::MAX]);
        set.push(u32::MAX);
        assert_eq!(set.len(), 2);
        assert_eq!(set.position(u32::MAX), Some(2));
        set.remove_all(&UidRuns::from_ranges([u32::MAX..=u32::MAX]));
        assert_eq!(set.last(), Some(u32::MAX - 1));
    }

    #[test]
    fn a_changed_copy_shares_the_other_blocks() {
        let original = UidRuns::from_ranges((1..100).map(|n| n * 10..=n * 10 + 2));
        let mut copy = original.clone();
        copy.remove_all(&UidRuns::from_ranges([500..=500]));
        copy.push(2000);
        let pairs = original.0.iter().zip(copy.0.iter());
        let copied = pairs.filter(|(a, b)| !Arc::ptr_eq(&a.runs, &b.runs));
        assert_eq!(copied.count(), 2);
        assert_eq!(original.position(500), Some(148));
        assert_eq!(copy.position(501), Some(148));
    }

    proptest! {
        #[test]
        fn it_is_a_sorted_set(
            members in prop::collection::btree_set(1u32..60, 0..40),
            gone in prop::collection::btree_set(1u32..60, 0..40),
            low in 1u32..60, high in 1u32..60,
        ) {
            let mut set = runs(&members);
            for uid in 0..62 {
                let expected = members.iter().position(|m| *m == uid).map(|p| p as u32 + 1);
                prop_assert_eq!(set.position(uid), expected);
                prop_assert_eq!(set.count_from(uid), members.range(uid..).count() as u32);
            }
            for (at, member) in (1..).zip(&members) {
                prop_assert_eq!(set.at(at), Some(*member));
            }
            let mut target = UidRuns::default();
            set.copy_range(&(low..=high), &mut target);
            let range = members.iter().filter(|m| (low..=high).contains(m));
            prop_assert_eq!(&target, &runs(&range.copied().collect()));
            set.remove_all(&runs(&gone));
            prop_assert_eq!(set, runs(&members.difference(&gone).copied().collect()));
        }
    }
}
