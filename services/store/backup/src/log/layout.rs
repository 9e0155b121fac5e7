//! The names of an archive's files, and their listing.
//!
//! | file                                        | content                                      |
//! |---------------------------------------------|----------------------------------------------|
//! | `epochs/EPOCH.json`                         | a claim                                      |
//! | `verified`                                  | when `postino archive verify` last passed    |
//! | `key-ids/ID-DAY-NODE`                       | nothing: that master key was in use that day |
//! | `HISTORY/base/NAME/`                        | a base backup                                |
//! | `HISTORY/log/DAY/SLOT/TIME-WRITER-SEQUENCE` | a segment                                    |
//! | `HISTORY/gaps/SHARD-INDEX-TIME`             | nothing: entries up to `INDEX` were given up |
//! | the same, with a sentence                   | the entry `INDEX` was lost                   |
//! | `HISTORY/gaps/base-TIME`                    | why the base backup of that time is damaged  |
//! | `HISTORY/demoted.json`                      | the marker of a demotion                     |
//! | `HISTORY/promoting`                         | a promotion may rely on that marker          |
//!
//! `TIME` is in Unix milliseconds. `DAY` and `SLOT` count days and ten minutes, so that a reader lists
//! only the times that it needs.

use std::io::ErrorKind;
use std::ops::RangeInclusive;

use crate::BackupError;
use crate::storage::Storage;

pub(super) const EPOCHS: &str = "epochs";
pub(super) const PROMOTING: &str = "promoting";
pub(super) const BASE: &str = "base";
pub(super) const LOG: &str = "log";
pub(super) const GAPS: &str = "gaps";
pub(super) const VERIFIED: &str = "verified";
pub(super) const DEMOTED: &str = "demoted.json";

pub(super) const DAY_MS: u64 = 86_400_000;
const SLOT_MS: u64 = 600_000;
/// How long after the time in its name a segment normally appears, at most.
pub(super) const MARGIN_MS: u64 = 120_000;

/// A directory of segments.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Slot(u64);

impl Slot {
    pub(super) fn of(time_ms: u64) -> Self {
        Self(time_ms / SLOT_MS)
    }

    pub(super) fn start_ms(self) -> u64 {
        self.0.saturating_mul(SLOT_MS)
    }

    /// The directory above it, relative to the history.
    pub(super) fn day(self) -> String {
        day_directory(self.start_ms() / DAY_MS)
    }

    pub(super) fn directory(self) -> String {
        format!("{}/{:08}", self.day(), self.0)
    }

    /// The slots with any of these times, oldest first.
    pub(super) fn list(
        history: &Storage,
        times: RangeInclusive<u64>,
    ) -> Result<Vec<Self>, BackupError> {
        let (first, last) = times.into_inner();
        let mut slots = Vec::new();
        for day in numbered(&history.child(LOG))? {
            if (first / DAY_MS..=last / DAY_MS).contains(&day) {
                let numbers = numbered(&history.child(&day_directory(day)))?;
                slots.extend(numbers.into_iter().map(Self));
            }
        }
        slots.retain(|slot| (Self::of(first)..=Self::of(last)).contains(slot));
        Ok(slots)
    }

    /// Its segments, oldest first.
    pub(super) fn segments(self, history: &Storage) -> Result<Vec<SegmentFile>, BackupError> {
        let files = history.list(&self.directory())?.into_iter();
        let files = files.filter_map(|(name, size)| SegmentFile::parse(name, size));
        let mut files: Vec<_> = files.collect();
        files.sort();
        Ok(files)
    }

    /// The newest segments with any of these times, oldest first: whole slots, until `is_enough`.
    pub(super) fn newest(
        history: &Storage,
        times: RangeInclusive<u64>,
        is_enough: impl Fn(&[SegmentFile]) -> bool,
    ) -> Result<Vec<SegmentFile>, BackupError> {
        let mut files = Vec::new();
        for day in numbered(&history.child(LOG))?.into_iter().rev() {
            if !(times.start() / DAY_MS..=times.end() / DAY_MS).contains(&day) {
                continue;
            }
            let slots = numbered(&history.child(&day_directory(day)))?;
            for slot in slots.into_iter().rev().map(Self) {
                if !(Self::of(*times.start())..=Self::of(*times.end())).contains(&slot) {
                    continue;
                }
                let mut older = slot.segments(history)?;
                older.retain(|file| times.contains(&file.time_ms));
                older.append(&mut files);
                files = older;
                if is_enough(&files) {
                    return Ok(files);
                }
            }
        }
        Ok(files)
    }
}

fn day_directory(day: u64) -> String {
    format!("{LOG}/{day:06}")
}

/// The directories in one whose names are numbers, in their order.
fn numbered(storage: &Storage) -> Result<Vec<u64>, BackupError> {
    let names = or_empty(storage, storage.directories())?;
    let mut numbers: Vec<u64> = names.iter().filter_map(|it| it.parse().ok()).collect();
    numbers.sort_unstable();
    Ok(numbers)
}

/// A missing directory is empty, but a missing bucket is an error.
pub(super) fn or_empty<T>(
    storage: &Storage,
    listed: Result<Vec<T>, BackupError>,
) -> Result<Vec<T>, BackupError> {
    match listed {
        Err(BackupError::Io { source, .. })
            if source.kind() == ErrorKind::NotFound && !storage.is_bucket() =>
        {
            Ok(Vec::new())
        }
        listed => listed,
    }
}

/// Whether a history or a writer can have this name.
pub(super) fn is_valid_name(name: &str) -> bool {
    let is_valid = |byte: u8| byte.is_ascii_alphanumeric() || b"_-".contains(&byte);
    !name.is_empty() && name.bytes().all(is_valid)
}

/// A segment in a listing. Older ones are less.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct SegmentFile {
    pub(super) time_ms: u64,
    /// Relative to the history.
    pub(super) name: String,
    pub(super) size: u64,
}

impl SegmentFile {
    pub(super) fn name(time_ms: u64, writer: &str, sequence: u64) -> String {
        let directory = Slot::of(time_ms).directory();
        format!("{directory}/{time_ms:013}-{writer}-{sequence}")
    }

    /// `None` for another file, such as one that is being written.
    pub(super) fn parse(name: String, size: u64) -> Option<Self> {
        let (time, rest) = name.rsplit('/').next()?.split_once('-')?;
        let time_ms = time.parse().ok().filter(|_| is_valid_name(rest))?;
        Some(Self {
            time_ms,
            name,
            size,
        })
    }
}

/// Says that a shard's entries up to `index` may be missing. It spares the window a search of all headers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct GapMarker {
    pub(super) shard: u32,
    pub(super) index: u64,
    /// When uploads went on.
    pub(super) time_ms: u64,
}

impl GapMarker {
    pub(super) fn name(self) -> String {
        format!("{GAPS}/{:04}-{}-{}", self.shard, self.index, self.time_ms)
    }

    /// `None` for another file.
    pub(super) fn parse(name: &str) -> Option<Self> {
        let mut parts = name.rsplit('/').next()?.splitn(3, '-');
        Some(Self {
            shard: parts.next()?.parse().ok()?,
            index: parts.next()?.parse().ok()?,
            time_ms: parts.next()?.parse().ok()?,
        })
    }

    /// In the order of shard, index and time.
    pub(super) fn list(history: &Storage) -> Result<Vec<Self>, BackupError> {
        let files = history.list(GAPS)?;
        let names = files.iter().map(|(name, _)| name.as_str());
        let mut markers: Vec<_> = names.filter_map(Self::parse).collect();
        markers.sort_unstable();
        Ok(markers)
    }

    /// Those of entries that the shards gave up, which are an empty line.
    pub(super) fn given_up(history: &Storage) -> Result<Vec<Self>, BackupError> {
        let files = history.list(GAPS)?;
        let empty = files.iter().filter(|(_, size)| *size <= 1);
        Ok(empty.filter_map(|(name, _)| Self::parse(name)).collect())
    }
}

/// The record of a damaged base backup.
pub(super) fn damaged_base_name(taken_ms: u64) -> String {
    format!("{GAPS}/base-{taken_ms}")
}

/// The time in such a name; `None` for another file.
pub(super) fn damaged_base(name: &str) -> Option<u64> {
    name.rsplit('/').next()?.strip_prefix("base-")?.parse().ok()
}
