//! Which segments hold the entries between two positions, and the order in which to fetch them. No I/O.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt;

use super::chain::{Chain, Piece, Runs, StoredRun};
use super::layout::SegmentFile;
use super::{End, Positions, time_text};

/// The first entry of a shard that no intact segment has.
#[derive(Debug)]
pub(super) struct Lack {
    shard: u32,
    index: u64,
    /// The shard is complete up to this time; 0 if that is unknown.
    reach_ms: u64,
}

impl fmt::Display for Lack {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "lacks entry {} of shard {}", self.index, self.shard)?;
        match self.reach_ms {
            0 => Ok(()),
            reach_ms => write!(f, ", which is complete up to {}", time_text(reach_ms)),
        }
    }
}

/// For each shard with entries after `from` and up to `ends`, the pieces that hold them.
pub(super) fn pieces<'a>(
    runs: &'a Runs,
    from: &Positions,
    ends: &[End],
    damaged: &BTreeSet<String>,
) -> Result<Vec<VecDeque<Piece<'a>>>, Lack> {
    let mut all = Vec::new();
    for end in ends {
        let start = from.get(&end.shard).copied().unwrap_or_default();
        if start.index >= end.index {
            continue;
        }
        let chain = Chain::new(runs.of(end.shard), start, damaged);
        let reached = chain.mark_at(end.committed.min(end.index).min(chain.end.index));
        let needed = chain.pieces.iter().filter(|it| it.after < reached.index);
        let cut = |piece: &Piece<'a>| Piece {
            upto: piece.upto.min(reached.index),
            ..*piece
        };
        let mut pieces: VecDeque<_> = needed.map(cut).collect();
        if (reached.term, reached.index) != (end.term, end.index) {
            // Logs with the same entry are the same up to it, so any run that has the end will do.
            let has_end = |run: &&StoredRun| {
                let is_usable = run.continues(reached) && !damaged.contains(&run.segment.name);
                is_usable && (run.header.mark_at(end.index)).is_some_and(|it| it.term == end.term)
            };
            let tails = chain.runs.iter().filter(has_end);
            let tail = tails.max_by_key(|run| run.segment.name == end.tail);
            let run = tail.ok_or_else(|| Lack {
                shard: end.shard,
                index: end.index.min(reached.index + 1),
                reach_ms: chain.reach_ms(reached.index, u64::MAX),
            })?;
            let (after, upto) = (reached.index, end.index);
            pieces.push_back(Piece { run, after, upto });
        }
        all.push(pieces);
    }
    Ok(all)
}

/// One fetch.
pub(super) struct Step<'a> {
    pub(super) segment: &'a SegmentFile,
    pub(super) pieces: Vec<Piece<'a>>,
}

/// Orders the pieces so that each shard's stay in their order. A segment is fetched twice only if two
/// shards need two segments in opposite orders.
pub(super) fn steps<'a>(mut shards: Vec<VecDeque<Piece<'a>>>) -> Vec<Step<'a>> {
    let segment_of = |piece: &Piece<'a>| -> &'a SegmentFile { &piece.run.segment };
    let mut left: BTreeMap<&SegmentFile, usize> = BTreeMap::new();
    for piece in shards.iter().flatten() {
        *left.entry(segment_of(piece)).or_default() += 1;
    }
    let mut steps = Vec::new();
    loop {
        let mut ready: BTreeMap<&SegmentFile, usize> = BTreeMap::new();
        for pieces in &shards {
            if let Some(segment) = pieces.front().map(segment_of) {
                let leading = pieces.iter().take_while(|it| segment_of(it) == segment);
                *ready.entry(segment).or_default() += leading.count();
            }
        }
        let whole = ready
            .iter()
            .find(|(it, count)| left.get(*it) == Some(*count));
        let Some((&segment, &count)) = whole.or(ready.first_key_value()) else {
            return steps;
        };
        *left.entry(segment).or_default() -= count;
        let mut pieces = Vec::with_capacity(count);
        for shard in &mut shards {
            while shard.front().map(segment_of) == Some(segment) {
                pieces.extend(shard.pop_front());
            }
        }
        steps.push(Step { segment, pieces });
    }
}
