//! The records of an archive's checks. Those of damage are beside the markers of given-up entries.
//!
//! A damaged base backup is recorded here, and not marked in the base itself: pruning would delete a
//! marked one, although `restore --skip-damaged` can still use it.

use std::collections::BTreeSet;

use super::Archive;
use super::layout::{self, GapMarker};
use crate::BackupError;

/// Something that a restore needs, and that is missing or damaged.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Damage {
    /// The history that lacks it.
    pub history: String,
    /// What it is.
    pub part: Part,
    /// For the log, when it goes on, in Unix milliseconds.
    pub resumed_ms: u64,
    /// A sentence for operators.
    pub what: String,
}

/// A part of a history.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Part {
    /// Entries of a shard.
    Log {
        /// The shard.
        shard: u32,
        /// The first missing entry.
        index: u64,
    },
    /// A base backup.
    Base {
        /// Its time, in Unix milliseconds.
        taken_ms: u64,
    },
}

impl Archive {
    /// Records damage durably.
    pub fn record(&self, damage: &Damage) -> Result<(), BackupError> {
        let name = match damage.part {
            Part::Base { taken_ms } => layout::damaged_base_name(taken_ms),
            Part::Log { shard, index } => GapMarker::name(GapMarker {
                shard,
                index,
                time_ms: damage.resumed_ms,
            }),
        };
        let history = self.root.child(&damage.history);
        history.put(&name, format!("{}\n", damage.what).into())?;
        history.sync(layout::GAPS)?;
        Ok(())
    }

    /// The recorded damage of a history. Given-up entries are no damage.
    pub fn recorded(&self, history: &str) -> Result<Vec<Damage>, BackupError> {
        let (storage, mut all) = (self.root.child(history), Vec::new());
        let mut files = storage.list(layout::GAPS)?;
        // The marker of given-up entries is an empty line.
        files.retain(|(_, size)| *size > 1);
        files.sort();
        for (name, _) in files {
            let (part, resumed_ms) = match (layout::damaged_base(&name), GapMarker::parse(&name)) {
                (Some(taken_ms), _) => (Part::Base { taken_ms }, 0),
                (None, Some(marker)) => {
                    let (shard, index) = (marker.shard, marker.index);
                    (Part::Log { shard, index }, marker.time_ms)
                }
                (None, None) => continue,
            };
            all.extend(storage.get(&name)?.map(|text| Damage {
                history: history.to_owned(),
                part,
                resumed_ms,
                what: String::from_utf8_lossy(&text).trim_end().to_owned(),
            }));
        }
        Ok(all)
    }

    /// Records that the whole archive was found intact.
    pub fn record_verified(&self, time_ms: u64) -> Result<(), BackupError> {
        self.root
            .put(layout::VERIFIED, format!("{time_ms}\n").into())
    }

    /// The time of that record; 0 without one.
    pub fn verified_ms(&self) -> Result<u64, BackupError> {
        let text = self.root.get(layout::VERIFIED)?.unwrap_or_default();
        Ok(String::from_utf8_lossy(&text).trim().parse().unwrap_or(0))
    }

    /// The times of a history's base backups that are recorded as damaged.
    pub fn damaged_bases(&self, history: &str) -> Result<BTreeSet<u64>, BackupError> {
        let files = self.root.child(history).list(layout::GAPS)?;
        let names = files.iter().map(|(name, _)| name.as_str());
        Ok(names.filter_map(layout::damaged_base).collect())
    }
}
