//! Lets RocksDB compact only one eighth at a time. They are opened with compactions disabled.
//!
//! The eighths grow alike, so their long compactions fall due together. They would take every thread, until the
//! other families stop all writes, and more space than is kept free.

use super::MEANWHILE;
use crate::family::Merging;
use crate::room::MERGES;
use crate::{Db, DbError, Family, Room};

#[derive(Default, Clone, Copy, PartialEq, Eq)]
pub(super) enum Rota {
    #[default]
    Free,
    /// This eighth may start compactions.
    Open(&'static str),
    /// Those may still run.
    Closed,
}

impl Db {
    /// Lets the eighth with most files start compactions until the next call, if it is due and no other is
    /// compacting. Returns whether any may be. `reserve` is that of [`crate::RoomSettings`].
    pub(crate) fn rotate_eighths(&self, reserve: u64) -> Result<bool, DbError> {
        let mut rota = self.inner.deleted.rota.lock();
        if let Rota::Open(name) = *rota {
            self.disable_compactions(name, "true")?;
            *rota = Rota::Closed;
        }
        if *rota == Rota::Closed && self.inner.rocks.property_int_value(MERGES)? != Some(0) {
            return Ok(true);
        }
        *rota = Rota::Free;
        let mut fullest = (0, "");
        // The conversion is about to drop the first.
        for (name, _) in self.eighths().skip(self.has_arrival_order().into()) {
            fullest = fullest.max((self.first_level_files(name)?, name));
        }
        let (files, name) = fullest;
        if files <= Family::Bodies.merge_at().into()
            || self.inner.options.merging == Merging::Never
            || self.try_merge_turn().is_none()
        {
            return Ok(false);
        }
        let disk = self.disk()?;
        let taken = match self.has_arrival_order() {
            // The conversion uses the space that is kept free.
            true => disk.needed(Room::Low, reserve).max(disk.for_merging),
            false => 0,
        };
        if disk.free.saturating_sub(taken) < self.octets_of(name)? + MEANWHILE {
            return Ok(false);
        }
        *rota = Rota::Open(name);
        self.disable_compactions(name, "false").map(|()| true)
    }

    pub(crate) fn disable_compactions(&self, column: &str, value: &str) -> Result<(), DbError> {
        let Some(column) = self.find_column(column) else {
            return Ok(());
        };
        let option = [("disable_auto_compactions", value)];
        Ok(self.inner.rocks.set_options_cf(&column, &option)?)
    }
}
