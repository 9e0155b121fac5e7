//! Sequence numbers and parts of a selection, without listing its messages.

use std::ops::{Range, RangeInclusive};

use postino_types::Uid;

use super::runs::Run;
use super::{Selection, UidRuns, View};

/// Looks up sequence numbers; fastest for ascending UIDs. Later changes of the view do not affect it.
#[derive(Debug, Clone)]
pub struct Numbers {
    uids: UidRuns,
    run: Option<Run>,
}

impl Numbers {
    /// The sequence number of a message.
    pub fn of(&mut self, uid: Uid) -> Option<u32> {
        let uid = uid.get();
        let holds = |run: &Run| (run.first..=run.last).contains(&uid);
        if !self.run.as_ref().is_some_and(holds) {
            self.run = self.uids.run_at_or_below(uid).filter(holds);
        }
        self.run.map(|run| run.before + (uid - run.first) + 1)
    }
}

impl View {
    /// The present sequence numbers.
    pub fn numbers(&self) -> Numbers {
        Numbers {
            uids: self.uids.clone(),
            run: None,
        }
    }

    /// The number of messages in a selection.
    pub fn count(&self, selection: &Selection) -> u32 {
        self.indexes(selection).map(|r| r.end - r.start).sum()
    }

    /// The messages at these indexes of a selection.
    pub fn part(&self, selection: &Selection, wanted: Range<u32>) -> Selection {
        let mut passed = 0;
        let uids = self.indexes(selection).filter_map(|indexes| {
            let length = indexes.end - indexes.start;
            let index = |at: u32| indexes.start + at.saturating_sub(passed).min(length);
            let part = index(wanted.start)..index(wanted.end);
            passed += length;
            self.span(part)
        });
        Selection {
            uids: uids.collect(),
        }
    }

    /// A selection in parts of at most `size` messages, none of them empty.
    pub fn batches(&self, selection: &Selection, size: u32) -> Vec<Selection> {
        let (mut batches, mut free) = (Vec::<Selection>::new(), 0);
        for mut indexes in self.indexes(selection) {
            while !indexes.is_empty() {
                if free == 0 {
                    batches.push(Selection::default());
                    free = size.max(1);
                }
                let taken = free.min(indexes.end - indexes.start);
                if let Some(batch) = batches.last_mut() {
                    let span = self.span(indexes.start..indexes.start + taken);
                    batch.uids.extend(span);
                }
                indexes.start += taken;
                free -= taken;
            }
        }
        batches
    }

    /// For each range of a selection, its messages' sequence numbers less one.
    fn indexes(&self, selection: &Selection) -> impl Iterator<Item = Range<u32>> {
        selection.uids.iter().map(|range| {
            self.uids.count_below(*range.start())..self.uids.count_below_or_at(*range.end())
        })
    }

    fn span(&self, indexes: Range<u32>) -> Option<RangeInclusive<u32>> {
        if indexes.is_empty() {
            return None;
        }
        Some(self.uids.at(indexes.start + 1)?..=self.uids.at(indexes.end)?)
    }
}

#[cfg(test)]
mod tests {
    use postino_types::ModSeq;

    use super::*;

    #[test]
    #[expect(clippy::single_range_in_vec_init, reason = "a list of ranges")]
    fn parts_count_messages_and_not_uids() {
        let uids = UidRuns::from_ranges([1..=2, 5..=7, 20..=21]);
        let view = View::new(uids, 1, ModSeq::MIN);
        let all = Selection {
            uids: vec![2..=6, 8..=9, 10..=30],
        };
        assert_eq!(view.count(&all), 5);
        assert_eq!(view.part(&all, 1..4).uids, [5..=6, 20..=20]);
        assert!(view.part(&all, 5..9).uids.is_empty());
        let batches = view.batches(&all, 2).into_iter().map(|batch| batch.uids);
        let expected = [vec![2..=5], vec![6..=6, 20..=20], vec![21..=21]];
        assert_eq!(batches.collect::<Vec<_>>(), expected);
        let mut numbers = view.numbers();
        for uid in (1..25).chain([6, 1]) {
            let uid = Uid::new(uid).expect("not zero");
            assert_eq!(numbers.of(uid), view.sequence_of(uid));
        }
    }
}
