//! The primary's repeated check of its history, by names, sizes and new headers. It writes nothing.
//!
//! A round checks the newest base backup and one older one, each with its log. So its requests do not grow with the
//! window, and the older base backups take turns.

use std::collections::BTreeMap;

use postino_clock::now_ms;

use super::continuity::Continuity;
use super::window::Origin;
use super::{Archive, Damage, Positions};
use crate::BackupError;

/// Checks one history. Its calls block.
pub struct Scrub {
    archive: Archive,
    history: String,
    log: Continuity,
    /// The base backups of the window, by time. One that vanishes from the listing stays here.
    bases: BTreeMap<u64, Scrubbed>,
    turns: u64,
}

struct Scrubbed {
    name: String,
    origin: Origin,
    /// Its last turn; 0: it has had none.
    turn: u64,
    /// Whether that check was completed.
    is_checked: bool,
}

impl Scrub {
    /// Has checked nothing yet.
    pub fn new(archive: Archive, history: &str) -> Self {
        Self {
            log: Continuity::new(archive.clone(), history),
            archive,
            history: history.to_owned(),
            bases: BTreeMap::new(),
            turns: 0,
        }
    }

    /// Checks the newest base backup and the log after it. The result is void if that base was pruned meanwhile.
    pub fn newest(
        &mut self,
        name: &str,
        taken_ms: u64,
        positions: Positions,
    ) -> Result<Vec<Damage>, BackupError> {
        let mut damage = self.log.holes(&(taken_ms, positions), None)?;
        damage.extend(self.archive.check_base(&self.history, name, taken_ms)?);
        Ok(damage)
    }

    /// Checks the older base backup whose turn it is, and the log up to the next one. After a failure, the turn
    /// passes on too.
    pub fn older(&mut self, newest_ms: u64, keep_for_ms: u64) -> Result<Vec<Damage>, BackupError> {
        let start_ms = || now_ms().saturating_sub(keep_for_ms);
        self.update(newest_ms, start_ms())?;
        let older = self.bases.range_mut(..newest_ms).rev();
        let Some((&taken_ms, base)) = older.min_by_key(|(_, base)| base.turn) else {
            return Ok(Vec::new());
        };
        self.turns += 1;
        (base.turn, base.is_checked) = (self.turns, false);
        let mut bases = self.bases.range(taken_ms..).map(|(_, base)| base);
        let (Some(base), Some(next)) = (bases.next(), bases.next()) else {
            return Ok(Vec::new());
        };
        let mut damage = self.log.holes(&base.origin, Some(&next.origin))?;
        let of_base = self.archive.check_base(&self.history, &base.name, taken_ms);
        damage.extend(of_base?);
        // Pruning deletes a base and its log once the next base is before the window's start.
        if next.origin.0 <= start_ms() {
            return Ok(Vec::new());
        }
        if let Some(base) = self.bases.get_mut(&taken_ms) {
            base.is_checked = true;
        }
        Ok(damage)
    }

    /// The time from which all older base backups have been checked.
    pub fn checked_from_ms(&self, newest_ms: u64) -> u64 {
        let older = self.bases.range(..newest_ms).rev();
        let checked = older.take_while(|(_, base)| base.is_checked);
        checked.last().map_or(newest_ms, |(taken_ms, _)| *taken_ms)
    }

    /// Adds the new base backups, and drops those that pruning may delete.
    fn update(&mut self, newest_ms: u64, start_ms: u64) -> Result<(), BackupError> {
        if !self.bases.contains_key(&newest_ms) {
            for base in self.archive.bases(&self.history)? {
                self.bases.entry(base.taken_ms).or_insert(Scrubbed {
                    name: base.name,
                    origin: (base.taken_ms, base.positions),
                    turn: 0,
                    is_checked: false,
                });
            }
        }
        let first = self.bases.range(..=start_ms.min(newest_ms)).next_back();
        if let Some((&first_ms, _)) = first {
            self.bases = self.bases.split_off(&first_ms);
            self.log.forget(first_ms);
        }
        Ok(())
    }
}
