//! What an archive has, or is known to have had, beyond the end of its newest route.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, PoisonError};

use postino_proto::raft::v1::Entry;
use postino_proto::raft::v1::entry::Payload;
use postino_proto::store::v1::command::Kind;
use postino_store_state::command;

use super::chain::StoredRun;
use super::layout::SegmentFile;
use super::{Base, Catalog, Leg, Positions, time_text};
use crate::{BackupError, in_parallel};

/// The changes that a restore of the newest moment lacks. What a lost segment held is not known, so the numbers
/// are lower bounds.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LeftBehind {
    /// Why the restore ends early, in words.
    pub reasons: Vec<String>,
    /// The later log entries of all shards.
    pub entries: u64,
    /// The messages that the queue accepted in those entries that can still be read.
    pub messages: u64,
}

impl Catalog {
    /// `leg` ends the route to the newest moment, which has passed over the damaged bases `replaced`. `None` if
    /// nothing is known to be missing: the last entries of a running cluster may still be on their way.
    pub(crate) fn left_behind(
        &mut self,
        leg: &Leg,
        replaced: &[&Base],
    ) -> Result<Option<LeftBehind>, BackupError> {
        let (history, ends) = (&leg.claim.history, leg.ends.positions());
        let mut left = LeftBehind::default();
        let reach_ms = leg.ends.reaches.values().copied().min().unwrap_or(0);
        let is_ahead = |base: &&Base| {
            let mut places = base.positions.iter();
            base.history == *history
                && places.any(|(shard, place)| index(&ends, *shard) < place.index)
        };
        let reason = if let Some(gap_ms) = leg.ends.gap_ms {
            Some(format!("the archive has a gap after {}", time_text(gap_ms)))
        } else if let Some(time_ms) = self.last_damaged_ms(history).filter(|ms| *ms > reach_ms) {
            Some(format!("a segment of {} is damaged", time_text(time_ms)))
        } else if let Some(shard) = self.held_back(history, &leg.ends).first() {
            Some(format!(
                "shard {shard} ends early, because the archive lacks changes of another shard that it depends on"
            ))
        } else {
            replaced.iter().copied().find(is_ahead).map(|base| {
                let time = time_text(base.taken_ms);
                format!("the log ends before the damaged base backup of {time}")
            })
        };
        if let Some(reason) = reason {
            left.reasons.push(reason);
            self.count(history, &ends, &mut left)?;
        }
        for claim in self.archive().claims()? {
            if claim.epoch <= leg.claim.epoch {
                continue;
            }
            self.load(&claim.history, 0..=u64::MAX)?;
            let runs = self.runs(&claim.history);
            if runs.is_some_and(|runs| !runs.shards.is_empty()) {
                left.reasons.push(format!(
                    "cluster {} has archived since {}, but has no usable base backup",
                    claim.cluster,
                    time_text(claim.time_ms)
                ));
                self.count(&claim.history, &Positions::new(), &mut left)?;
            }
        }
        Ok(Some(left).filter(|left| !left.reasons.is_empty()))
    }

    /// Adds the committed entries of a history after `ends`. A shard without an end counts from its first run.
    fn count(
        &self,
        history: &str,
        ends: &Positions,
        left: &mut LeftBehind,
    ) -> Result<(), BackupError> {
        let Some(known) = self.runs(history) else {
            return Ok(());
        };
        let mut segments = BTreeMap::<&SegmentFile, Vec<&StoredRun>>::new();
        for (shard, runs) in &known.shards {
            let committed = || runs.iter().filter(|run| !run.header.is_tentative);
            let first = committed().map(|run| run.header.before().index).min();
            let end = ends.get(shard).map(|it| it.index).or(first).unwrap_or(0);
            let last = committed().map(|run| run.last.index).max().unwrap_or(0);
            left.entries += last.saturating_sub(end);
            for run in committed().filter(|run| run.last.index > run.header.before().index.max(end))
            {
                segments.entry(&*run.segment).or_default().push(run);
            }
        }
        let segments: Vec<_> = segments.into_iter().collect();
        // Runs overlap, so messages are counted by their queue ids.
        let (archive, ids) = (self.archive(), Mutex::new(BTreeSet::<String>::new()));
        in_parallel(segments.len(), &|at| {
            let (file, runs) = &segments[at];
            // A segment that cannot be read only lowers the count.
            let Ok(Ok(content)) = archive.entries(history, file) else {
                return Ok(());
            };
            let mut ids = ids.lock().unwrap_or_else(PoisonError::into_inner);
            for run in runs {
                let end = index(ends, run.header.shard);
                let entries = content.get(run.number).into_iter().flatten();
                ids.extend(entries.filter(|it| it.index > end).flat_map(accepted));
            }
            Ok(())
        })?;
        let ids = ids.into_inner().unwrap_or_else(PoisonError::into_inner);
        left.messages += ids.len() as u64;
        Ok(())
    }
}

fn index(positions: &Positions, shard: u32) -> u64 {
    positions.get(&shard).map_or(0, |place| place.index)
}

/// The queue ids of the messages that an entry accepts.
fn accepted(entry: &Entry) -> Vec<String> {
    let Some(Payload::Batch(batch)) = &entry.payload else {
        return Vec::new();
    };
    let mut ids = Vec::new();
    for it in &batch.commands {
        if let Ok(Kind::Accept(accept)) = command::decode(it.command.clone()) {
            ids.push(accept.queue_id);
        }
    }
    ids
}
