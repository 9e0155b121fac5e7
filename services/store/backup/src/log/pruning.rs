//! Deletes the segments that no base backup needs.

use super::header::RunHeader;
use super::layout::{self, DAY_MS, GapMarker, MARGIN_MS, Slot};
use super::{Archive, Positions};
use crate::storage::Storage;
use crate::{BackupError, in_parallel};

/// What was deleted.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Pruned {
    /// The number of segments.
    pub segments: u64,
    /// Their size.
    pub bytes: u64,
}

impl Pruned {
    fn delete(&mut self, history: &Storage, files: &[(String, u64)]) -> Result<(), BackupError> {
        in_parallel(files.len(), &|number| history.delete(&files[number].0))?;
        self.segments += files.len() as u64;
        self.bytes += files.iter().map(|(_, size)| size).sum::<u64>();
        Ok(())
    }
}

impl Archive {
    /// Deletes the segments from before `before_ms` that have no committed entry after `keep_after`. A name
    /// alone decides only for damaged and unfinished files, a day later.
    pub fn prune_log(
        &self,
        history: &str,
        keep_after: &Positions,
        before_ms: u64,
    ) -> Result<Pruned, BackupError> {
        let (storage, mut pruned) = (self.root.child(history), Pruned::default());
        let kept_after = |shard: u32| keep_after.get(&shard).map_or(0, |place| place.index);
        let is_needed =
            |run: &RunHeader| !run.is_tentative && run.last().index > kept_after(run.shard);
        for slot in Slot::list(&storage, 0..=before_ms)? {
            let is_stale = slot < Slot::of(before_ms.saturating_sub(DAY_MS));
            let mut files = slot.segments(&storage)?;
            files.retain(|file| file.time_ms < before_ms);
            let mut unneeded = Vec::new();
            if is_stale {
                unneeded = storage.list(&slot.directory())?;
                unneeded.retain(|(name, _)| files.iter().all(|file| file.name != *name));
            }
            for (file, header) in files.iter().zip(self.headers(history, &files)?) {
                if header.map_or(is_stale, |it| !it.runs.iter().any(is_needed)) {
                    unneeded.push((file.name.clone(), file.size));
                }
            }
            pruned.delete(&storage, &unneeded)?;
            // A writer may be about to use a directory of the present.
            let settled_ms = before_ms.saturating_sub(MARGIN_MS);
            if slot < Slot::of(settled_ms) {
                storage.child(&slot.directory()).remove_if_empty();
            }
            if slot.start_ms() / DAY_MS < settled_ms / DAY_MS {
                storage.child(&slot.day()).remove_if_empty();
            }
        }
        for marker in GapMarker::list(&storage)? {
            if marker.index <= kept_after(marker.shard) {
                storage.delete(&marker.name())?;
            }
        }
        for &taken_ms in self.damaged_bases(history)?.range(..before_ms) {
            storage.delete(&layout::damaged_base_name(taken_ms))?;
        }
        Ok(pruned)
    }

    /// Deletes all segments and markers of a history. Its bases and its claim stay.
    pub fn delete_log(&self, history: &str) -> Result<Pruned, BackupError> {
        let (storage, mut pruned) = (self.root.child(history), Pruned::default());
        for slot in Slot::list(&storage, 0..=u64::MAX)? {
            pruned.delete(&storage, &storage.list(&slot.directory())?)?;
        }
        Pruned::default().delete(&storage, &storage.list(layout::GAPS)?)?;
        self.clear_demotion(history)?;
        if self.is_promoting(history)? {
            self.root.child(history).delete(super::layout::PROMOTING)?;
        }
        for directory in [layout::LOG, layout::GAPS] {
            storage.child(directory).remove_if_empty();
        }
        Ok(pruned)
    }
}
