//! Finds the entries that a history's log lacks. It remembers only the index ranges of each slot, and reads a
//! slot again when the slot's listing has changed.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::{Mutex, PoisonError};

use super::archive::MISSING;
use super::catalog::SEARCH_MS;
use super::layout::{GapMarker, MARGIN_MS, SegmentFile, Slot};
use super::window::Origin;
use super::{Archive, Damage, Part, time_text};
use crate::{BackupError, in_parallel};

/// Checks the log of one history, repeatedly.
pub(super) struct Continuity {
    archive: Archive,
    history: String,
    /// Whether it reads whole segments, or only their headers and sizes.
    reads_entries: bool,
    slots: BTreeMap<Slot, Seen>,
}

/// What a slot held when it was read.
struct Seen {
    /// Of the names and sizes of its segments.
    listing: blake3::Hash,
    coverage: Coverage,
    /// The time of each damaged segment, and a sentence.
    damaged: Vec<(u64, String)>,
}

/// A shard's committed entries after one index and up to another. An empty span still shows that its index exists.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Span {
    shard: u32,
    after: u64,
    /// The time of the segment with its start.
    time_ms: u64,
    upto: u64,
}

/// Entries that a shard's log lacks.
struct Hole {
    shard: u32,
    first: u64,
    last: u64,
    /// The time of the segment that follows them; `None` if the log ends before them.
    resumed_ms: Option<u64>,
}

#[derive(Default)]
struct Coverage(Vec<Span>);

impl Coverage {
    /// Sorts the spans, and joins those that touch.
    fn merge(&mut self) {
        self.0.sort_unstable();
        self.0.dedup_by(|next, last| {
            let touches = next.shard == last.shard && next.after <= last.upto;
            if touches {
                last.upto = last.upto.max(next.upto);
            }
            touches
        });
        self.0.shrink_to_fit();
    }

    /// The first hole that begins after `index`, and not after `end`. Without `end`, the log may end anywhere.
    fn hole(&self, shard: u32, mut index: u64, end: Option<u64>) -> Option<Hole> {
        let mut next = None;
        for span in self.0.iter().filter(|span| span.shard == shard) {
            if span.after > index {
                next = Some(span);
                break;
            }
            index = index.max(span.upto);
        }
        let hole = Hole {
            shard,
            first: index + 1,
            last: next.map(|span| span.after).or(end)?,
            resumed_ms: next.map(|span| span.time_ms),
        };
        end.is_none_or(|end| index < end).then_some(hole)
    }
}

impl Continuity {
    /// Reads headers and sizes, which show a missing or truncated segment. It needs no key.
    pub(super) fn new(archive: Archive, history: &str) -> Self {
        Self {
            archive,
            history: history.to_owned(),
            reads_entries: false,
            slots: BTreeMap::new(),
        }
    }

    /// Reads whole segments.
    pub(super) fn thorough(archive: Archive, history: &str) -> Self {
        Self {
            reads_entries: true,
            ..Self::new(archive, history)
        }
    }

    /// Each shard's first hole from one origin to the next, or else to the end of the log. Entries that the shard
    /// gave up are no hole.
    pub(super) fn holes(
        &mut self,
        from: &Origin,
        to: Option<&Origin>,
    ) -> Result<Vec<Damage>, BackupError> {
        let (now_ms, to_ms) = (postino_clock::now_ms(), to.map_or(u64::MAX, |to| to.0));
        let since_ms = now_ms.min(from.0);
        let times = |more_ms: u64| since_ms.saturating_sub(more_ms)..=to_ms.saturating_add(more_ms);
        let suspected = self.look(from, to, times(MARGIN_MS))?;
        if suspected.is_empty() {
            return Ok(Vec::new());
        }
        // A listing can miss a segment and yet show a later one, and a wrong clock misnames segments.
        let mut holes = self.look(from, to, times(SEARCH_MS))?;
        holes.retain(|hole| match hole.resumed_ms {
            // A misnamed segment may have hidden this hole at the first look.
            Some(resumed_ms) if resumed_ms.saturating_add(MARGIN_MS) < now_ms => true,
            Some(_) => suspected.iter().any(|it| {
                (it.shard, it.first) == (hole.shard, hole.first) && it.resumed_ms.is_some()
            }),
            // A base backup can be complete before the log up to it is uploaded.
            None => to_ms.saturating_add(SEARCH_MS) < now_ms,
        });
        let damage = |hole: Hole| {
            let (shard, index) = (hole.shard, hole.first);
            let resumed_ms = hole.resumed_ms.unwrap_or(to_ms);
            Damage {
                history: self.history.clone(),
                part: Part::Log { shard, index },
                resumed_ms,
                what: format!(
                    "a segment before {} is missing or damaged: the log of shard {shard} lacks \
                     entries {index} to {}",
                    time_text(resumed_ms),
                    hole.last
                ),
            }
        };
        Ok(holes.into_iter().map(damage).collect())
    }

    /// Frees the memory for the slots that no origin from this time on needs.
    pub(super) fn forget(&mut self, time_ms: u64) {
        let first = Slot::of(time_ms.saturating_sub(SEARCH_MS));
        self.slots = self.slots.split_off(&first);
    }

    /// A sentence for each damaged segment that it has met, from this time on.
    pub(super) fn damaged(&self, since_ms: u64) -> Vec<String> {
        let all = self.slots.values().flat_map(|seen| &seen.damaged);
        let later = all.filter(|(time_ms, _)| *time_ms >= since_ms);
        later.map(|(_, sentence)| sentence.clone()).collect()
    }

    fn look(
        &mut self,
        from: &Origin,
        to: Option<&Origin>,
        times: RangeInclusive<u64>,
    ) -> Result<Vec<Hole>, BackupError> {
        let (coverage, mut holes) = (self.scan(times)?, Vec::new());
        // After the scan, since a marker is written before the segment that follows its gap.
        let markers = GapMarker::given_up(&self.archive.root.child(&self.history))?;
        let is_given_up = |hole: &Hole| {
            let mut own = markers.iter().filter(|it| it.shard == hole.shard);
            own.any(|it| (hole.first..=hole.last).contains(&it.index))
        };
        for (&shard, place) in &from.1 {
            let end = to.map(|(_, ends)| ends.get(&shard).map_or(0, |end| end.index));
            let hole = coverage.hole(shard, place.index, end);
            holes.extend(hole.filter(|hole| !is_given_up(hole)));
        }
        Ok(holes)
    }

    fn scan(&mut self, times: RangeInclusive<u64>) -> Result<Coverage, BackupError> {
        let (storage, mut all) = (self.archive.root.child(&self.history), Coverage::default());
        for slot in Slot::list(&storage, times)? {
            let (files, mut hasher) = (slot.segments(&storage)?, blake3::Hasher::new());
            for file in &files {
                hasher.update(file.name.as_bytes());
                hasher.update(&file.size.to_be_bytes());
            }
            let listing = hasher.finalize();
            // An operator may have replaced a damaged segment with a file of the same size.
            let is_current = self.slots.get(&slot).is_some_and(|seen| {
                seen.listing == listing && (self.reads_entries || seen.damaged.is_empty())
            });
            if !is_current {
                let seen = self.read(&files, listing)?;
                self.slots.insert(slot, seen);
            }
            all.0.extend(&self.slots[&slot].coverage.0);
        }
        all.merge();
        Ok(all)
    }

    fn read(&self, files: &[SegmentFile], listing: blake3::Hash) -> Result<Seen, BackupError> {
        let headers = self.archive.headers(&self.history, files)?;
        let faults = self.faults(files)?;
        let (mut coverage, mut damaged) = (Coverage::default(), Vec::new());
        for (at, (file, header)) in files.iter().zip(headers).enumerate() {
            let fault = match &header {
                Err(what) => Some(*what),
                Ok(header) if file.size < header.least_size() => Some("it is truncated"),
                Ok(_) => faults.get(&at).copied(),
            };
            if let Some(what) = fault.filter(|what| *what != MISSING) {
                let sentence = format!("{}/{} is damaged: {what}", self.history, file.name);
                damaged.push((file.time_ms, sentence));
            }
            let runs = header.iter().flat_map(|header| &header.runs);
            for run in runs.filter(|run| !run.is_tentative) {
                let upto = run.last().index;
                coverage.0.push(Span {
                    shard: run.shard,
                    after: fault.map_or(run.before().index, |_| upto),
                    time_ms: file.time_ms,
                    upto,
                });
            }
        }
        coverage.merge();
        Ok(Seen {
            listing,
            coverage,
            damaged,
        })
    }

    /// What is wrong with the entries of these segments, by position.
    fn faults(&self, files: &[SegmentFile]) -> Result<BTreeMap<usize, &'static str>, BackupError> {
        let faults = Mutex::new(BTreeMap::new());
        if self.reads_entries {
            in_parallel(files.len(), &|at| {
                if let Err(what) = self.archive.entries(&self.history, &files[at])? {
                    let mut faults = faults.lock().unwrap_or_else(PoisonError::into_inner);
                    faults.insert(at, what);
                }
                Ok(())
            })?;
        }
        Ok(faults.into_inner().unwrap_or_else(PoisonError::into_inner))
    }
}
