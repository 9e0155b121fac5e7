//! What follows from the list of table files. Listing them holds RocksDB's mutex, and a large store has tens of
//! thousands, so the result is kept.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use parking_lot::MutexGuard;
use rocksdb::LiveFile;

use super::{MERGES, compaction_space};
use crate::arrival::{CONTENTS, LINKS, Number};
use crate::family::BODIES;
use crate::{Db, DbError, Family};

/// For each such number of files, an outdated survey is kept for another second.
const MANY_FILES: u64 = 1000;
/// A slice with more files is merged. Restarts and a quiet store make small ones.
const SLICE_FILES: usize = 16;
/// No flush spans more slices. A file of an overlay may seem to.
const WIDEST_FILE: usize = 1024;

#[derive(Default)]
pub(crate) struct Survey {
    /// Of each column family. It changes with the files.
    versions: Vec<u64>,
    kept_until: Option<Instant>,
    files: u64,
    largest_eighth: u64,
    /// The most that a compaction of anything else writes.
    largest_job: u64,
    fragmented: Vec<u32>,
    /// Of each slice: the number and the bytes of the files that overlap it.
    slices: BTreeMap<u32, (usize, u64)>,
}

impl Survey {
    fn of(files: &[LiveFile], versions: Vec<u64>) -> Self {
        let mut slices = BTreeMap::<u32, (usize, u64)>::new();
        for file in files.iter().filter(|it| it.column_family_name == CONTENTS) {
            let slice = |key: &Option<Vec<u8>>| Some(Number::parse(key.as_deref()?).ok()?.slice());
            let (Some(first), Some(last)) = (slice(&file.start_key), slice(&file.end_key)) else {
                continue;
            };
            for id in (first..=last).take(WIDEST_FILE) {
                let (count, size) = slices.entry(id).or_default();
                (*count, *size) = (*count + 1, *size + file.size as u64);
            }
        }
        let rows = Family::ALL.into_iter().filter(|it| *it != Family::Bodies);
        let rows = rows.map(Family::name).chain([LINKS]);
        let jobs = rows.map(|column| compaction_space(column, files));
        let largest_job = jobs.chain(slices.values().map(|(_, size)| *size)).max();
        let eighths = BODIES.map(|column| compaction_space(column, files));
        // The last one may be the head.
        let closed = slices.iter().take(slices.len().saturating_sub(1));
        let fragmented = closed.filter(|(_, (count, _))| *count > SLICE_FILES);
        let fragmented = fragmented.map(|(id, _)| *id).collect();
        let files = files.len() as u64;
        Self {
            versions,
            kept_until: Some(Instant::now() + Duration::from_secs(files / MANY_FILES)),
            files,
            largest_eighth: eighths.into_iter().max().unwrap_or(0),
            largest_job: largest_job.unwrap_or(0),
            fragmented,
            slices,
        }
    }
}

impl Db {
    fn survey(&self) -> Result<MutexGuard<'_, Survey>, DbError> {
        let mut survey = self.inner.survey.lock();
        if survey.kept_until.is_some_and(|it| Instant::now() < it) {
            return Ok(survey);
        }
        let version = |it| self.column_property(it, "rocksdb.current-super-version-number");
        let columns = Family::ALL.into_iter().flat_map(Family::columns);
        let versions = columns.map(version).collect::<Result<Vec<_>, _>>()?;
        if versions != survey.versions {
            *survey = Survey::of(&self.inner.rocks.live_files()?, versions);
        }
        Ok(survey)
    }

    /// A closed slice with too many files. Each survey names it once.
    pub(crate) fn take_fragmented_slice(&self) -> Result<Option<u32>, DbError> {
        Ok(self.survey()?.fragmented.pop())
    }

    /// Bytes of the files that a job on a slice rewrites.
    pub(crate) fn files_around(&self, slice: u32) -> Result<u64, DbError> {
        Ok(self.survey()?.slices.get(&slice).map_or(0, |it| it.1))
    }

    /// Bytes that the largest possible compaction, or the conversion of an eighth, has yet to write.
    pub(super) fn for_merging(&self) -> Result<u64, DbError> {
        let survey = self.survey()?;
        let eighth = survey.largest_eighth;
        let eighth = eighth.saturating_sub(self.copied_of_eighth()?);
        let largest = eighth.max(survey.largest_job);
        // Beside so many slices, one job is not worth a look at every file.
        let is_minor = self.has_arrival_order() && survey.files >= MANY_FILES;
        drop(survey);
        match is_minor || self.inner.rocks.property_int_value(MERGES)? == Some(0) {
            true => Ok(largest),
            // Some of it is written, and no longer free.
            false => Ok(largest.saturating_sub(self.unfinished()?)),
        }
    }
}
