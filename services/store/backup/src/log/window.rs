//! The times that an archive can restore, from its bases, its gap markers and a few headers. No key is
//! needed. Damage shows only once it is recorded.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use postino_store_raft::Mark;
use serde::Serialize;

use super::ends::STALL_MS;
use super::header::RunHeader;
use super::layout::{GapMarker, MARGIN_MS, SegmentFile, Slot};
use super::{Archive, Claim, Positions, Stalled, time_text};
use crate::BackupError;

/// The recent segments are those of this time before the newest, within these numbers.
const RECENT_MS: u64 = 40_000;
const FEWEST: usize = 32;
const MOST: usize = 256;

/// What can be restored.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Window {
    /// Oldest first.
    pub intervals: Vec<Interval>,
    /// The times that were given up, oldest first.
    pub gaps: Vec<Gap>,
    /// The shards of the newest history that are more than 30 seconds behind the others.
    pub stalled: Vec<Stalled>,
}

/// Times that can be restored, in Unix milliseconds.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Interval {
    /// The history that serves them.
    pub history: String,
    /// The first one.
    pub from_ms: u64,
    /// The last one.
    pub to_ms: u64,
}

/// Times that cannot be restored, in Unix milliseconds.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Gap {
    /// The history that lacks them.
    pub history: String,
    /// The last time before them.
    pub from_ms: u64,
    /// The time of the next base backup, if there is one.
    pub to_ms: Option<u64>,
}

/// What the newest segments of a history say.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Recent {
    /// Their names. They differ between two calls if segments are arriving.
    pub segments: Vec<String>,
    /// The time of the newest one, in Unix milliseconds; 0 without any. One from the future counts only if
    /// there is no other.
    pub newest_ms: u64,
    /// The shards that they have committed runs of.
    pub shards: BTreeMap<u32, Reached>,
}

/// How far a shard is archived.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Reached {
    /// Its last committed entry.
    pub last: Mark,
    /// Its reach, in Unix milliseconds; 0 if that is unknown.
    pub reach_ms: u64,
}

impl Window {
    /// Takes the times between these two out of a history's intervals.
    pub(super) fn leave_out(&mut self, history: &str, after_ms: u64, before_ms: u64) {
        for interval in std::mem::take(&mut self.intervals) {
            if interval.history != history {
                self.intervals.push(interval);
                continue;
            }
            let (mut earlier, mut later) = (interval.clone(), interval);
            earlier.to_ms = earlier.to_ms.min(after_ms);
            later.from_ms = later.from_ms.max(before_ms);
            self.intervals.extend([earlier, later]);
        }
        self.intervals.retain(|it| it.from_ms <= it.to_ms);
    }
}

impl fmt::Display for Window {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text =
            |it: &Interval| format!("from {} to {}", time_text(it.from_ms), time_text(it.to_ms));
        let intervals: Vec<String> = self.intervals.iter().map(text).collect();
        match intervals.is_empty() {
            true => f.write_str("none"),
            false => f.write_str(&intervals.join(", ")),
        }
    }
}

/// A state from which a log can be replayed: its time and its positions.
pub(super) type Origin = (u64, Positions);

impl Archive {
    /// Reads the newest headers of a history.
    pub fn recent(&self, history: &str) -> Result<Recent, BackupError> {
        let (storage, now_ms) = (self.root.child(history), postino_clock::now_ms());
        let horizon_ms = now_ms + MARGIN_MS;
        let (mut files, mut recent) = (Vec::<SegmentFile>::new(), Recent::default());
        // The segments of a node whose clock was ahead must not hide the others.
        for times in [horizon_ms + 1..=u64::MAX, 0..=horizon_ms] {
            let is_enough = |files: &[SegmentFile]| surplus(files) > 0;
            let mut newest = Slot::newest(&storage, times, is_enough)?;
            recent.newest_ms = newest.last().map_or(recent.newest_ms, |it| it.time_ms);
            files.extend(newest.split_off(surplus(&newest)));
        }
        for (file, header) in files.iter().zip(self.headers(history, &files)?) {
            let runs = header.iter().flat_map(|header| &header.runs);
            for run in runs.filter(|run| !run.is_tentative) {
                let (reached, last) = (recent.shards.entry(run.shard).or_default(), run.last());
                if (last.index, last.stamp_ms) > (reached.last.index, reached.last.stamp_ms) {
                    reached.last = last;
                }
                reached.reach_ms = reached.reach_ms.max(reach_ms(file, run, now_ms));
            }
        }
        recent.segments = files.into_iter().map(|file| file.name).collect();
        Ok(recent)
    }

    /// The times that can be restored.
    pub fn window(&self) -> Result<Window, BackupError> {
        let (mut window, mut restorable) = (Window::default(), BTreeSet::<String>::new());
        for claim in self.claims()? {
            let damaged = self.damaged_bases(&claim.history)?;
            let bases = self.bases(&claim.history)?.into_iter();
            let bases = bases.filter(|base| !damaged.contains(&base.taken_ms));
            let bases = bases.map(|base| (base.taken_ms, base.positions));
            let fork = claim
                .fork
                .iter()
                .filter(|it| restorable.contains(&it.history));
            let fork = fork.map(|fork| {
                let ends = fork.ends.iter().map(|end| (end.shard, end.place()));
                (fork.time_ms, ends.collect::<Positions>())
            });
            let origins: Vec<Origin> = fork.chain(bases).collect();
            let Some(&(first_ms, _)) = origins.first() else {
                continue;
            };
            // From there on, the newer history is the one that is restored.
            window.intervals.retain(|it| it.from_ms < first_ms);
            window.gaps.retain(|it| it.from_ms < first_ms);
            for interval in &mut window.intervals {
                interval.to_ms = interval.to_ms.min(first_ms);
            }
            for gap in &mut window.gaps {
                gap.to_ms = Some(gap.to_ms.unwrap_or(u64::MAX).min(first_ms));
            }
            self.add_history(&claim, &origins, &mut window)?;
            restorable.insert(claim.history);
        }
        Ok(window)
    }

    fn add_history(
        &self,
        claim: &Claim,
        origins: &[Origin],
        window: &mut Window,
    ) -> Result<(), BackupError> {
        let history = &claim.history;
        let markers = GapMarker::list(&self.root.child(history))?;
        let recent = self.recent(history)?;
        let reaches = recent.shards.values().map(|it| it.reach_ms);
        let (reach_ms, mut open_ms) = (reaches.max().unwrap_or(0), None);
        for (number, (time_ms, positions)) in origins.iter().enumerate() {
            let (from_ms, next) = (*open_ms.get_or_insert(*time_ms), origins.get(number + 1));
            let lacking = first_markers(&markers, positions, next.map(|next| &next.1));
            let to_ms = match (lacking.is_empty(), next) {
                (true, Some(_)) => continue,
                (true, None) => reach_ms.max(*time_ms),
                (false, _) => {
                    let next_ms = next.map(|next| next.0);
                    let gap_ms = self.gap_start(history, lacking, *time_ms)?;
                    let gap_ms = gap_ms.min(next_ms.unwrap_or(u64::MAX));
                    window.gaps.push(Gap {
                        history: history.clone(),
                        from_ms: gap_ms,
                        to_ms: next_ms,
                    });
                    gap_ms
                }
            };
            open_ms = None;
            window.intervals.push(Interval {
                history: history.clone(),
                from_ms,
                to_ms,
            });
        }
        window.stalled.clear();
        let Some((newest_ms, positions)) = origins.last() else {
            return Ok(());
        };
        let shards: BTreeSet<&u32> = positions.keys().chain(recent.shards.keys()).collect();
        for &shard in shards {
            let own_ms = recent.shards.get(&shard).map_or(0, |it| it.reach_ms);
            if own_ms.max(*newest_ms) < reach_ms.saturating_sub(STALL_MS) {
                let reach_ms = own_ms;
                window.stalled.push(Stalled { shard, reach_ms });
            }
        }
        Ok(())
    }

    /// The least reach that these shards had before their gaps, and at least `since_ms`. It reads backwards
    /// from the markers; an archive that could not be reached has no segments in between.
    fn gap_start(
        &self,
        history: &str,
        mut lacking: BTreeMap<u32, GapMarker>,
        since_ms: u64,
    ) -> Result<u64, BackupError> {
        let (storage, mut start_ms) = (self.root.child(history), u64::MAX);
        let last_ms = lacking.values().map(|it| it.time_ms).max().unwrap_or(0);
        for slot in Slot::list(&storage, since_ms..=last_ms)?.into_iter().rev() {
            let mut files = slot.segments(&storage)?;
            files.retain(|file| file.time_ms <= last_ms);
            files.reverse();
            for files in files.chunks(FEWEST) {
                for (file, header) in files.iter().zip(self.headers(history, files)?) {
                    for run in header.iter().flat_map(|header| &header.runs) {
                        let reach_ms = reach_ms(file, run, last_ms);
                        let is_before = |marker: &GapMarker| run.last().index < marker.index;
                        if !run.is_tentative
                            && reach_ms > 0
                            && lacking.get(&run.shard).is_some_and(is_before)
                        {
                            lacking.remove(&run.shard);
                            start_ms = start_ms.min(reach_ms);
                        }
                    }
                }
                if lacking.is_empty() {
                    return Ok(start_ms.max(since_ms));
                }
            }
        }
        Ok(since_ms)
    }
}

/// How many of these segments, the oldest first, are not recent.
fn surplus(files: &[SegmentFile]) -> usize {
    let newest_ms = files.last().map_or(0, |file| file.time_ms);
    let old = files.partition_point(|it| it.time_ms < newest_ms.saturating_sub(RECENT_MS));
    let but = |kept: usize| files.len().saturating_sub(kept);
    old.clamp(but(MOST), but(FEWEST))
}

/// As `Chain::reach_ms`, by one run.
fn reach_ms(file: &SegmentFile, run: &RunHeader, now_ms: u64) -> u64 {
    let stamped = run.marks().last().map(|it| it.stamp_ms.min(file.time_ms));
    let stamped = stamped.filter(|stamped| *stamped <= now_ms);
    run.reach_ms.max(stamped.unwrap_or(0))
}

/// Each shard's first gap after `from`, unless it is after `next` too.
fn first_markers(
    markers: &[GapMarker],
    from: &Positions,
    next: Option<&Positions>,
) -> BTreeMap<u32, GapMarker> {
    let mut first = BTreeMap::new();
    for marker in markers {
        let index = |positions: &Positions| positions.get(&marker.shard).map_or(0, |it| it.index);
        if index(from) < marker.index && marker.index <= next.map_or(u64::MAX, index) {
            first.entry(marker.shard).or_insert(*marker);
        }
    }
    first
}
