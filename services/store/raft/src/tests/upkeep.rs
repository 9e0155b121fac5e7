//! The upkeep of bodies without waiting, for the crash tests and the simulation.

use std::time::{Duration, SystemTime};

use postino_store_db::{Db, Upkeep, UpkeepSettings};

const ERASE_WITHIN: Duration = Duration::from_secs(3600);

/// An upkeep at whose steps all garbage is overdue, whatever thresholds the process has drawn.
pub(crate) struct EagerUpkeep {
    upkeep: Upkeep,
    /// It stands still. Otherwise each step would flush, and hide a missing sync.
    now: SystemTime,
}

impl EagerUpkeep {
    pub(crate) fn new(db: &Db) -> Self {
        let settings = UpkeepSettings {
            least: 1,
            reserve: 0,
            rate: 0,
            erase_within: ERASE_WITHIN,
        };
        Self {
            upkeep: Upkeep::new(db.clone(), settings),
            now: SystemTime::now() + 2 * ERASE_WITHIN,
        }
    }

    pub(crate) fn step(&mut self) {
        self.upkeep.step(self.now).unwrap();
    }
}
