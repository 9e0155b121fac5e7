//! Joins the runs of one shard, which may overlap, into one log. No I/O.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use postino_store_raft::{Mark, Place};

use super::header::{Header, Need, RunHeader};
use super::layout::SegmentFile;

/// A run in the archive.
pub(super) struct StoredRun {
    pub(super) segment: Arc<SegmentFile>,
    /// Its place in the segment.
    pub(super) number: usize,
    pub(super) header: RunHeader,
    pub(super) last: Mark,
}

impl StoredRun {
    /// Whether it has the entry after `end`, in the same log.
    pub(super) fn continues(&self, end: Mark) -> bool {
        let covers = (self.header.before().index..self.last.index).contains(&end.index);
        covers && (self.header.mark_at(end.index)).is_some_and(|mark| mark.agrees(end))
    }
}

/// The known runs of a history.
#[derive(Default)]
pub(super) struct Runs {
    pub(super) shards: BTreeMap<u32, Vec<StoredRun>>,
}

impl Runs {
    pub(super) fn add(&mut self, file: SegmentFile, header: Header) {
        let segment = Arc::new(file);
        for (number, header) in header.runs.into_iter().enumerate() {
            self.shards
                .entry(header.shard)
                .or_default()
                .push(StoredRun {
                    segment: Arc::clone(&segment),
                    number,
                    last: header.last(),
                    header,
                });
        }
    }

    pub(super) fn of(&self, shard: u32) -> &[StoredRun] {
        self.shards.get(&shard).map_or(&[][..], Vec::as_slice)
    }

    /// Drops the runs that say nothing new to a reader at `index`.
    pub(super) fn forget(&mut self, shard: u32, index: u64) {
        let Some(runs) = self.shards.get_mut(&shard) else {
            return;
        };
        let passed = runs.iter().filter(|run| run.last.index <= index);
        let best = passed.max_by_key(|run| run.header.reach_ms);
        let best = best.map(|run| (Arc::clone(&run.segment), run.number));
        runs.retain(|run| {
            let is_best = |(segment, number): &(Arc<SegmentFile>, usize)| {
                Arc::ptr_eq(segment, &run.segment) && *number == run.number
            };
            run.last.index > index
                || run.last.index == index && run.header.resigned_term > 0
                || best.as_ref().is_some_and(is_best)
        });
    }
}

/// The entries of a run after an index, up to another.
#[derive(Clone, Copy)]
pub(super) struct Piece<'a> {
    pub(super) run: &'a StoredRun,
    pub(super) after: u64,
    pub(super) upto: u64,
}

impl<'a> Piece<'a> {
    fn has(self, index: u64) -> bool {
        self.after < index && index <= self.upto
    }

    pub(super) fn marks(self) -> impl Iterator<Item = Mark> + use<'a> {
        let marks = self.run.header.marks();
        marks.filter(move |mark| self.has(mark.index))
    }

    pub(super) fn needs(self) -> impl Iterator<Item = Need> + use<'a> {
        let needs = self.run.header.needs();
        needs.filter(move |need| self.has(need.at))
    }
}

/// The committed entries of a shard that follow a position without a hole.
pub(super) struct Chain<'a> {
    /// All runs of the shard.
    pub(super) runs: &'a [StoredRun],
    pub(super) start: Mark,
    pub(super) pieces: Vec<Piece<'a>>,
    pub(super) end: Mark,
}

impl<'a> Chain<'a> {
    /// Takes no entry from the `damaged` segments. Of two runs that contradict each other, the one that was
    /// uploaded first counts.
    pub(super) fn new(runs: &'a [StoredRun], start: Place, damaged: &BTreeSet<String>) -> Self {
        let start = Mark {
            term: start.term,
            index: start.index,
            stamp_ms: 0,
        };
        let mut sorted: Vec<&StoredRun> = runs.iter().collect();
        sorted.retain(|run| !run.header.is_tentative && !damaged.contains(&run.segment.name));
        sorted.sort_by_key(|&run| (run.header.before().index, &run.segment));
        let (mut pieces, mut end) = (Vec::new(), start);
        for run in sorted {
            if run.continues(end) {
                let (after, upto) = (end.index, run.last.index);
                pieces.push(Piece { run, after, upto });
                end = run.last;
            }
        }
        Self {
            runs,
            start,
            pieces,
            end,
        }
    }

    pub(super) fn committed(&self) -> impl Iterator<Item = &'a StoredRun> + use<'a> {
        self.runs.iter().filter(|run| !run.header.is_tentative)
    }

    /// Whether later entries were committed, so that some are missing.
    pub(super) fn is_broken(&self) -> bool {
        self.committed().any(|run| run.last.index > self.end.index)
    }

    fn piece_at(&self, index: u64) -> Option<Piece<'a>> {
        let number = self.pieces.partition_point(|piece| piece.upto < index);
        self.pieces.get(number).copied().filter(|it| it.has(index))
    }

    /// An entry of the chain, or else its start.
    pub(super) fn mark_at(&self, index: u64) -> Mark {
        let piece = self.piece_at(index);
        let mark = piece.and_then(|piece| piece.run.header.mark_at(index));
        mark.unwrap_or(self.start)
    }

    /// The needs of the entries up to `index`, in their order.
    pub(super) fn needs(&self, index: u64) -> impl Iterator<Item = Need> {
        let pieces = self.pieces.iter().take_while(move |it| it.after < index);
        let needs = pieces.flat_map(|piece| piece.needs());
        needs.take_while(move |need| need.at <= index)
    }

    /// The time up to which the entries up to `index` are all that the shard committed; 0 if it is unknown.
    pub(super) fn reach_ms(&self, index: u64, now_ms: u64) -> u64 {
        let runs = self.committed().filter(|run| run.last.index <= index);
        let stated = runs.map(|run| run.header.reach_ms).max();
        let uploaded = self.piece_at(index).map(|it| it.run.segment.time_ms);
        let stamped = self.mark_at(index).stamp_ms.min(uploaded.unwrap_or(0));
        // Nobody vouches for the clock behind a stamp.
        let stamped = Some(stamped).filter(|stamped| *stamped <= now_ms);
        stated.max(stamped).unwrap_or(0)
    }

    /// The last entry that is not later than a time. An entry is as old as its own stamp, any later
    /// entry's, and any segment that knows it, so a clock that is ahead hides nothing.
    pub(super) fn index_at(&self, time_ms: u64) -> u64 {
        let is_old = |mark: &Mark| (1..=time_ms).contains(&mark.stamp_ms);
        let mut pieces = self.pieces.iter().rev();
        let stamped = pieces.find_map(|piece| piece.marks().filter(is_old).last());
        let uploaded = self.committed().filter(|it| it.segment.time_ms <= time_ms);
        let uploaded = uploaded.map(|run| run.last.index).max();
        let index = stamped.map(|mark| mark.index).max(uploaded).unwrap_or(0);
        // A clock that is behind must not bring in what was committed later.
        let later = self.committed().filter(|it| it.header.reach_ms > time_ms);
        let limit = later.map(|run| run.last.index).min().unwrap_or(u64::MAX);
        index.min(limit).clamp(self.start.index, self.end.index)
    }
}
