//! Reads the segments that may have some search terms, and no others as far as the index by term reaches.

use std::collections::BinaryHeap;

use bytes::Bytes;
use postino_store_db::{DbError, Family, Space};
use postino_store_state::model::term_index::{self, TermIndex};
use postino_store_state::model::tracking::{self, BatchEntry, Class, SegmentRow};
use postino_store_state::model::{Flow, Range, Rows, decode};

use super::terms;

/// The segments of one class in one shard.
pub struct Segments<'a, R> {
    rows: &'a R,
    space: Space,
    class: Class,
}

type Each<'a> = dyn FnMut(&SegmentRow) -> Result<Flow, DbError> + 'a;

impl<'a, R: Rows> Segments<'a, R> {
    /// `rows` must be a snapshot.
    pub fn new(rows: &'a R, space: Space, class: Class) -> Self {
        Self { rows, space, class }
    }

    /// Calls `each` with the batches of the segments that [`Self::visit`] reads, latest first.
    pub fn batches(
        &self,
        alternatives: &[Vec<u64>],
        mut each: impl FnMut(&BatchEntry) -> Result<Flow, DbError>,
    ) -> Result<(), DbError> {
        self.visit(alternatives, &mut |segment| {
            for entry in segment.batches.iter().rev() {
                if each(entry)?.is_break() {
                    return Ok(Flow::Break(()));
                }
            }
            Ok(Flow::Continue(()))
        })
    }

    /// Calls `each` with every segment that has all terms of one of the alternatives, latest first. It also gets
    /// the segments that are not indexed.
    pub fn visit(&self, alternatives: &[Vec<u64>], each: &mut Each<'_>) -> Result<(), DbError> {
        let (rows, space, class) = (self.rows, self.space, self.class);
        let extent = tracking::head(rows, space)?.extent(class);
        let all = tracking::segments(space, class, extent).reverse();
        let index = term_index::head(rows, space, class)?;
        let Some(index) = index.filter(|_| !alternatives.iter().any(Vec::is_empty)) else {
            return self.scan(&all, each).map(drop);
        };
        let key = |first| tracking::segment(space, class, first);
        let (open, older) = (
            all.clone().from(key(extent.open)),
            all.below(key(index.start)),
        );
        let indexed = index.start.max(extent.expired + 1)..extent.open;
        if self.scan(&open, each)?.is_break()
            || self
                .look_up(&index, alternatives, indexed, each)?
                .is_break()
        {
            return Ok(());
        }
        self.scan(&older, each).map(drop)
    }

    fn scan(&self, range: &Range, each: &mut Each<'_>) -> Result<Flow, DbError> {
        let mut flow = Flow::Continue(());
        self.rows.visit(Family::Directory, range, &mut |_, row| {
            flow = each(&decode(Bytes::copy_from_slice(row))?)?;
            Ok(flow)
        })?;
        Ok(flow)
    }

    fn look_up(
        &self,
        index: &TermIndex,
        alternatives: &[Vec<u64>],
        within: std::ops::Range<u64>,
        each: &mut Each<'_>,
    ) -> Result<Flow, DbError> {
        let mut next = BinaryHeap::new();
        for terms in alternatives {
            next.extend(
                self.latest(index, terms, within.clone())?
                    .map(|it| (it, terms)),
            );
        }
        let mut visited = None;
        while let Some((first, terms)) = next.pop() {
            let key = tracking::segment(self.space, self.class, first);
            if visited.replace(first) != Some(first)
                && let Some(segment) = self.rows.row(Family::Directory, key)?
                && each(&segment)?.is_break()
            {
                return Ok(Flow::Break(()));
            }
            let earlier = self.latest(index, terms, within.start..first)?;
            next.extend(earlier.map(|it| (it, terms)));
        }
        Ok(Flow::Continue(()))
    }

    /// The latest segment with all terms. Each term in turn skips the segments that lack it, so the rarest one
    /// limits the cost.
    fn latest(
        &self,
        index: &TermIndex,
        terms: &[u64],
        mut within: std::ops::Range<u64>,
    ) -> Result<Option<u64>, DbError> {
        let mut agreeing = 0;
        for term in terms.iter().cycle().map(|term| terms::short(*term)) {
            let found = index.latest(self.rows, self.space, self.class, term, within.clone());
            let Some(first) = found? else { break };
            if first + 1 < within.end {
                (within.end, agreeing) = (first + 1, 0);
            }
            agreeing += 1;
            if agreeing == terms.len() {
                return Ok(Some(first));
            }
        }
        Ok(None)
    }
}

#[cfg(test)]
mod tests {
    use postino_store_db::{Db, DbSettings};
    use postino_store_state::model::tracking::HeadRow;
    use postino_store_state::model::{encode, fixed};
    use postino_types::ShardId;

    use super::*;

    const CLASS: Class = Class::Mail;
    const EXPIRED: u64 = 3;
    const OPEN: u64 = 60;

    /// Segment `n` has the divisors of `n` as its terms. The index starts at segment `start`.
    fn fill(db: &Db, space: Space, start: u64) {
        let (mut batch, mut head) = (db.batch(), HeadRow::default());
        (head.mail.expired, head.mail.open) = (EXPIRED, OPEN);
        batch.put(Family::Directory, tracking::head_key(space), encode(&head));
        let (key, secret) = (term_index::head_key(space, CLASS), vec![7]);
        let index = TermIndex { start, secret };
        batch.put(Family::Directory, key, encode(&index));
        for first in EXPIRED + 1..=OPEN {
            let divisors = (1..=first).filter(|it| first.is_multiple_of(*it));
            let segment = SegmentRow {
                batches: vec![BatchEntry {
                    first,
                    terms: divisors.flat_map(terms::short).collect(),
                    ..BatchEntry::default()
                }],
                ..SegmentRow::default()
            };
            let key = tracking::segment(space, CLASS, first);
            batch.put(Family::Directory, key, encode(&segment));
            if first < OPEN {
                for key in index.keys(space, CLASS, &segment) {
                    batch.put(Family::Directory, key, fixed(&[]));
                }
            }
        }
        db.write(batch).unwrap();
    }

    #[test]
    fn only_matching_segments_and_those_outside_the_index_are_read() {
        let directory = tempfile::tempdir().unwrap();
        let db = Db::open(directory.path(), &DbSettings::default()).unwrap();
        for (shard, start) in [(1, 1), (2, 20), (3, OPEN)] {
            let space = db.space(ShardId::new(shard)).unwrap();
            fill(&db, space, start);
            for (a, b) in (1..14).flat_map(|a| [1, 2, 5, 59, 99].map(|b| (a, b))) {
                for alternatives in [
                    vec![vec![a, b]],
                    vec![vec![a], vec![b]],
                    vec![vec![b, 3, a], vec![7, a]],
                    vec![vec![a], vec![]],
                    vec![],
                ] {
                    let is_read = |first: &u64| {
                        let has =
                            |terms: &Vec<u64>| terms.iter().all(|it| first.is_multiple_of(*it));
                        !(start..OPEN).contains(first) || alternatives.iter().any(has)
                    };
                    for limit in [1, 3, usize::MAX] {
                        let mut found = Vec::new();
                        let read =
                            Segments::new(&db, space, CLASS).batches(&alternatives, |entry| {
                                found.push(entry.first);
                                Ok(match found.len() < limit {
                                    true => Flow::Continue(()),
                                    false => Flow::Break(()),
                                })
                            });
                        read.unwrap();
                        let expected = (EXPIRED + 1..=OPEN).rev().filter(is_read).take(limit);
                        assert_eq!(found, Vec::from_iter(expected), "{start} {alternatives:?}");
                    }
                }
            }
        }
    }
}
