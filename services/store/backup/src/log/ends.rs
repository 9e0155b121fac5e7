//! Chooses the last entry of each shard, so that the shards fit together. No I/O.
//!
//! Ends are *closed* if they meet the needs of all entries up to them. The union of closed ends is closed,
//! so there are greatest closed ends, and those only grow as the archive does.

use std::collections::{BTreeMap, BTreeSet};

use postino_store_raft::{Mark, Place};
use serde::{Deserialize, Serialize};

use super::Positions;
use super::chain::{Chain, Piece, Runs};
use super::header::Need;

/// A shard that is further behind the others is stalled. Idle shards state their reach twice as often.
pub(super) const STALL_MS: u64 = 30_000;

/// Whether entries count that are not known to be committed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Tails {
    /// No: the primary may still replace them.
    Omit,
    /// Yes: the primary is lost, and may have acknowledged them.
    Include,
}

/// The last entry of a shard.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct End {
    /// The shard.
    pub shard: u32,
    /// The term of the entry.
    pub term: u64,
    /// Its log index.
    pub index: u64,
    /// The last entry that is known to be committed. Later ones are a tail.
    pub committed: u64,
    /// The segment with that tail; empty without one.
    pub tail: String,
}

impl End {
    /// Its term and index.
    pub fn place(&self) -> Place {
        Place {
            term: self.term,
            index: self.index,
        }
    }
}

/// A shard that ends earlier than the others.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stalled {
    /// The shard.
    pub shard: u32,
    /// It is complete up to this time, in Unix milliseconds; 0 if that is unknown.
    pub reach_ms: u64,
}

/// Where all shards end.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ends {
    /// The time that was asked for, or else the greatest reach, in Unix milliseconds.
    pub time_ms: u64,
    /// In the order of the shards. An added shard without entries is left out.
    pub shards: Vec<End>,
    /// For each of them, the time up to which it is complete; 0 if that is unknown.
    pub reaches: BTreeMap<u32, u64>,
    /// The shards that do not reach that time.
    pub stalled: Vec<Stalled>,
    /// From this time on, entries are missing in the archive.
    pub gap_ms: Option<u64>,
}

impl Ends {
    /// The terms and indexes.
    pub fn positions(&self) -> Positions {
        let ends = self.shards.iter();
        ends.map(|end| (end.shard, end.place())).collect()
    }
}

#[derive(Debug, Clone, Copy)]
pub(super) enum Aim {
    Time(u64),
    Furthest(Tails),
}

/// What is known before any run.
#[derive(Clone, Copy)]
pub(super) struct Start<'a> {
    pub(super) positions: &'a Positions,
    /// All shards are complete up to this time.
    pub(super) time_ms: u64,
    /// Where a later history has left this one.
    pub(super) fork: Option<&'a [End]>,
    /// The segments whose entries cannot be read.
    pub(super) damaged: &'a BTreeSet<String>,
    pub(super) now_ms: u64,
}

type Chains<'a> = BTreeMap<u32, Chain<'a>>;
type Indexes = BTreeMap<u32, u64>;

impl Start<'_> {
    /// The last index of a shard that may be used.
    fn limit(&self, shard: u32) -> u64 {
        self.fork.map_or(u64::MAX, |ends| {
            let end = ends.iter().find(|end| end.shard == shard);
            end.map_or(0, |end| end.committed)
        })
    }

    fn reach_ms(&self, shard: u32, chain: &Chain<'_>, index: u64) -> u64 {
        let reach_ms = chain.reach_ms(index, self.now_ms).max(self.time_ms);
        if self.positions.contains_key(&shard) {
            return reach_ms;
        }
        // An added shard lacks nothing until it is first heard of.
        let times = chain.runs.iter().map(|run| run.segment.time_ms);
        reach_ms.max(times.min().unwrap_or(0).min(self.now_ms))
    }
}

/// The closed ends for an aim. With a time, a gap is reported only if it starts before that time.
pub(super) fn ends(runs: &Runs, start: Start<'_>, aim: Aim) -> Ends {
    let shards = start.positions.keys().chain(runs.shards.keys());
    let shards: BTreeSet<u32> = shards.copied().collect();
    let (mut chains, mut furthest, mut gaps) = (Chains::new(), Indexes::new(), Vec::new());
    for shard in shards {
        let place = start.positions.get(&shard).copied().unwrap_or_default();
        let chain = Chain::new(runs.of(shard), place, start.damaged);
        let limit = start.limit(shard);
        if chain.is_broken() && chain.end.index < limit {
            gaps.push(start.reach_ms(shard, &chain, chain.end.index));
        }
        furthest.insert(shard, chain.end.index.min(limit).max(place.index));
        chains.insert(shard, chain);
    }
    shrink(&chains, &mut furthest);
    let mut indexes = furthest;
    if let Aim::Time(time_ms) = aim {
        for (shard, index) in &mut indexes {
            *index = chains[shard].index_at(time_ms).min(*index);
        }
        extend(&chains, &mut indexes);
        gaps.retain(|gap_ms| *gap_ms < time_ms);
    }

    let mut ends = Ends {
        gap_ms: gaps.into_iter().min(),
        ..Ends::default()
    };
    for (&shard, chain) in &chains {
        let committed = indexes[&shard];
        let is_open = committed == chain.end.index && start.fork.is_none() && !chain.is_broken();
        let tail = match aim {
            Aim::Furthest(Tails::Include) if is_open => tail(chain, &indexes, start.damaged),
            _ => None,
        };
        let (last, tail) = tail.unwrap_or_else(|| (chain.mark_at(committed), String::new()));
        if last.index == 0 && !start.positions.contains_key(&shard) {
            continue;
        }
        let reach_ms = match aim {
            // Entries that were left out because they are later show that nothing is missing.
            Aim::Time(time_ms) if committed >= chain.index_at(time_ms) => {
                let known = chain.end.index.min(start.limit(shard));
                start.reach_ms(shard, chain, known).min(time_ms)
            }
            _ => start.reach_ms(shard, chain, committed),
        };
        ends.reaches.insert(shard, reach_ms);
        ends.shards.push(End {
            shard,
            term: last.term,
            index: last.index,
            committed,
            tail,
        });
    }
    let (time_ms, tolerance_ms) = match aim {
        Aim::Time(time_ms) => (time_ms, 0),
        Aim::Furthest(_) => (ends.reaches.values().copied().max().unwrap_or(0), STALL_MS),
    };
    ends.time_ms = time_ms;
    for (&shard, &reach_ms) in &ends.reaches {
        if reach_ms < time_ms.saturating_sub(tolerance_ms) {
            ends.stalled.push(Stalled { shard, reach_ms });
        }
    }
    ends
}

fn is_met(need: &Need, indexes: &Indexes) -> bool {
    need.upto <= indexes.get(&need.shard).copied().unwrap_or(0)
}

/// Cuts shards before their entries with unmet needs, until the ends are closed.
fn shrink(chains: &Chains<'_>, indexes: &mut Indexes) {
    let mut is_closed = false;
    while !std::mem::replace(&mut is_closed, true) {
        for (&shard, chain) in chains {
            let index = indexes[&shard];
            let unmet = chain.needs(index).find(|need| !is_met(need, indexes));
            if let Some(need) = unmet {
                indexes.insert(shard, need.at - 1);
                is_closed = false;
            }
        }
    }
}

/// Extends shards until the ends are closed. They must be within closed ends.
fn extend(chains: &Chains<'_>, indexes: &mut Indexes) {
    let mut is_closed = false;
    while !std::mem::replace(&mut is_closed, true) {
        for (shard, chain) in chains {
            let index = indexes[shard];
            for need in chain.needs(index) {
                if !is_met(&need, indexes) {
                    indexes.insert(need.shard, need.upto);
                    is_closed = false;
                }
            }
        }
    }
}

/// The last entry and the segment of the tail that counts. As in an election, that is the one that ends in
/// the latest term, and then the longest. Tails meet no needs.
fn tail(
    chain: &Chain<'_>,
    indexes: &Indexes,
    damaged: &BTreeSet<String>,
) -> Option<(Mark, String)> {
    let tails = chain.runs.iter().filter(|run| run.header.is_tentative);
    let tails =
        tails.filter(|run| run.continues(chain.end) && !damaged.contains(&run.segment.name));
    let run = tails.max_by_key(|&run| (run.last.term, run.last.index, &run.segment))?;
    let piece = Piece {
        run,
        after: chain.end.index,
        upto: run.last.index,
    };
    let mut marks: Vec<Mark> = piece.marks().collect();
    // Only from the end: an entry of a later leader may have committed all before it.
    let resigned = chain.committed().filter(|it| it.header.resigned_term > 0);
    let vetoes: Vec<_> = resigned
        .map(|run| (run.header.resigned_term, run.last.index))
        .collect();
    let is_vetoed = |mark: &Mark| {
        let mut vetoes = vetoes.iter();
        vetoes.any(|&(term, index)| mark.term == term && mark.index > index)
    };
    while marks.last().is_some_and(is_vetoed) {
        marks.pop();
    }
    if let Some(need) = piece.needs().find(|need| !is_met(need, indexes)) {
        marks.retain(|mark| mark.index < need.at);
    }
    Some((marks.pop()?, run.segment.name.clone()))
}
