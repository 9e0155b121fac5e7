//! Finds the entries that a history's log lacks. It remembers only the index ranges of each slot, and reads a
//! slot again when the slot's listing has changed.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

use super::archive::MISSING;
use super::catalog::SEARCH_MS;
use super::layout::{GapMarker, MARGIN_MS, SegmentFile, Slot};
use super::window::Origin;
use super::{Archive, Damage, Part, time_text};
use crate::{BackupError, in_parallel};

/// Checks the log of one history, repeatedly.
pub struct Continuity {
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

/// The committed entries after one index and up to another. An empty span still shows that its index exists.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Span {
    after: u64,
    /// The time of the segment with its start.
    time_ms: u64,
    upto: u64,
}

/// The spans of each shard.
#[derive(Default)]
struct Coverage(BTreeMap<u32, Vec<Span>>);

impl Coverage {
    /// Sorts the spans, and joins those that touch.
    fn merge(&mut self) {
        for spans in self.0.values_mut() {
            spans.sort_unstable();
            spans.dedup_by(|next, last| {
                let touches = next.after <= last.upto;
                if touches {
                    last.upto = last.upto.max(next.upto);
                }
                touches
            });
            spans.shrink_to_fit();
        }
    }

    /// The first missing entry after `index`, and the next span. The end of the log is no hole.
    fn hole(&self, shard: u32, mut index: u64) -> Option<(u64, Span)> {
        for span in self.0.get(&shard)? {
            if span.after > index {
                return Some((index + 1, *span));
            }
            index = index.max(span.upto);
        }
        None
    }
}

impl Continuity {
    /// Reads headers and sizes, which show a missing or truncated segment. It needs no key.
    pub fn new(archive: Archive, history: &str) -> Self {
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

    /// Each shard's first hole after each origin, unless the shard gave those entries up. `origins` are in
    /// the order of the log.
    pub fn holes(&mut self, origins: &[Origin]) -> Result<Vec<Damage>, BackupError> {
        let Some((first_ms, _)) = origins.first() else {
            return Ok(Vec::new());
        };
        let now_ms = postino_clock::now_ms();
        let since_ms = now_ms.min(*first_ms);
        let earliest_ms = since_ms.saturating_sub(SEARCH_MS);
        self.slots = self.slots.split_off(&Slot::of(earliest_ms));
        let suspected = self.look(origins, since_ms.saturating_sub(MARGIN_MS))?;
        if suspected.is_empty() {
            return Ok(suspected);
        }
        // A listing can miss a segment and yet show a later one, and a wrong clock misnames segments.
        let mut holes = self.look(origins, earliest_ms)?;
        // A misnamed segment may have hidden a later hole, which was there at the first look too.
        let is_old = |hole: &Damage| hole.resumed_ms.saturating_add(MARGIN_MS) < now_ms;
        holes.retain(|hole| is_old(hole) || suspected.iter().any(|it| it.part == hole.part));
        Ok(holes)
    }

    /// A sentence for each damaged segment that it has met, from this time on.
    pub(super) fn damaged(&self, since_ms: u64) -> Vec<String> {
        let all = self.slots.values().flat_map(|seen| &seen.damaged);
        let later = all.filter(|(time_ms, _)| *time_ms >= since_ms);
        later.map(|(_, sentence)| sentence.clone()).collect()
    }

    fn look(&mut self, origins: &[Origin], since_ms: u64) -> Result<Vec<Damage>, BackupError> {
        let (coverage, mut holes) = (self.scan(since_ms)?, Vec::new());
        // After the scan, since a marker is written before the segment that follows its gap.
        let markers = GapMarker::given_up(&self.archive.root.child(&self.history))?;
        for (at, (_, positions)) in origins.iter().enumerate() {
            for (&shard, place) in positions {
                let Some((index, resumed)) = coverage.hole(shard, place.index) else {
                    continue;
                };
                let next = origins.get(at + 1).and_then(|(_, next)| next.get(&shard));
                let explains = |it: &GapMarker| {
                    it.shard == shard && (index..=resumed.after).contains(&it.index)
                };
                if next.is_some_and(|next| next.index < index) || markers.iter().any(explains) {
                    continue;
                }
                holes.push(Damage {
                    history: self.history.clone(),
                    part: Part::Log { shard, index },
                    resumed_ms: resumed.time_ms,
                    what: format!(
                        "a segment before {} is missing or damaged: the log of shard {shard} lacks \
                         entries {index} to {}",
                        time_text(resumed.time_ms),
                        resumed.after
                    ),
                });
            }
        }
        Ok(holes)
    }

    fn scan(&mut self, since_ms: u64) -> Result<Coverage, BackupError> {
        let (storage, mut all) = (self.archive.root.child(&self.history), Coverage::default());
        for slot in Slot::list(&storage, since_ms..=u64::MAX)? {
            let (files, mut hasher) = (slot.segments(&storage)?, blake3::Hasher::new());
            for file in &files {
                hasher.update(file.name.as_bytes());
                hasher.update(&file.size.to_be_bytes());
            }
            let listing = hasher.finalize();
            if self.slots.get(&slot).is_none_or(|it| it.listing != listing) {
                let seen = self.read(&files, listing)?;
                self.slots.insert(slot, seen);
            }
            for (shard, spans) in &self.slots[&slot].coverage.0 {
                all.0.entry(*shard).or_default().extend(spans);
            }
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
                coverage.0.entry(run.shard).or_default().push(Span {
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
