//! Since when each eighth holds deleted bodies, for the erasure deadline.
//!
//! The Meta row `deleted-since/`, eighth has that time in Unix seconds, or 0 if the eighth holds none. Releases
//! before 0.5.0 wrote no such row: they rewrote an eighth when its oldest file was 30 days old. A batch that
//! deletes in an eighth sets the empty row `dirty/`, eighth, since not all deleted bytes are counted.

use std::sync::atomic::Ordering;

use crate::arrival::Deadline;
use crate::family::BODIES;
use crate::upkeep::unix_seconds;
use crate::{Db, DbError, Family, Key, Read, last_u64};

pub(crate) fn dirty_key(eighth: &str) -> Key {
    Key::new().bytes(b"dirty/").bytes(eighth.as_bytes())
}

pub(crate) fn since_key(eighth: &str) -> Key {
    Key::new().bytes(b"deleted-since/").bytes(eighth.as_bytes())
}

impl Db {
    /// The existing eighths: the place in [`BODIES`], and the bytes deleted in all since its last merge.
    pub(super) fn unmerged(&self) -> impl Iterator<Item = (usize, u64)> {
        let deleted = &self.inner.deleted;
        let all = deleted.octets.load(Ordering::Relaxed);
        let places = (0..BODIES.len()).filter(|at| self.find_column(BODIES[*at]).is_some());
        places.map(move |at| {
            let merged = deleted.merged[at].load(Ordering::Relaxed);
            (at, all.saturating_sub(merged))
        })
    }

    /// Saves the count of deleted bytes, and starts the deadline of each eighth that was clean.
    pub(crate) fn note_deleted(&self, deadline: Deadline) -> Result<(), DbError> {
        self.save_deleted()?;
        for (at, deleted) in self.unmerged() {
            let key = since_key(BODIES[at]);
            let row = self.get(Family::Meta, &key)?;
            let is_dirty = deleted > 0 || self.contains(Family::Meta, dirty_key(BODIES[at]))?;
            let since = match row.as_deref().map(last_u64).transpose()? {
                None => match self.oldest_file(BODIES[at])? {
                    Some(time) => deadline.with_grace(at as u64, time),
                    None => deadline.now * u64::from(is_dirty),
                },
                Some(0) if is_dirty => deadline.now,
                Some(time) if deadline.is_future(time) => deadline.now,
                Some(_) => continue,
            };
            let mut batch = self.batch();
            batch.put(Family::Meta, key, since.to_be_bytes());
            self.write(batch)?;
        }
        Ok(())
    }

    fn oldest_file(&self, eighth: &str) -> Result<Option<u64>, DbError> {
        let files = self.files_of(eighth)?.into_iter();
        let paths = files.map(|file| self.path().join(file.name.trim_start_matches('/')));
        let times = paths.filter_map(|path| path.metadata().ok()?.modified().ok());
        Ok(times.map(unix_seconds).min())
    }

    /// The place of the eighth that has been due for longest.
    pub(super) fn late_eighth(&self, deadline: Deadline) -> Result<Option<usize>, DbError> {
        let mut late = Vec::new();
        for (at, _) in self.unmerged() {
            let since = self.octets_at(since_key(BODIES[at]))?;
            if since > 0 && deadline.is_due(at as u64, since) {
                late.push((since, at));
            }
        }
        Ok(late.into_iter().min().map(|(_, at)| at))
    }

    /// About how many deleted bytes the eighths hold, and since when.
    pub(crate) fn deleted_in_eighths(&self) -> Result<(u64, u64), DbError> {
        let (mut bytes, mut oldest) = (0, u64::MAX);
        for (at, deleted) in self.unmerged() {
            if let since @ 1.. = self.octets_at(since_key(BODIES[at]))? {
                bytes += (deleted / BODIES.len() as u64).max(1);
                oldest = oldest.min(since);
            }
        }
        Ok((bytes, oldest))
    }
}
