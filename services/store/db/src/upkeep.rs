//! The background work on bodies, one job at a time: reclaiming deleted mail, and converting the old layout.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use crate::arrival::{Converter, Deadline, Reclaimer, Rules};
use crate::{Db, DbError, Room};

/// When and how fast bodies are rewritten.
#[derive(Debug, Clone, Copy)]
pub struct UpkeepSettings {
    /// The deleted bytes from which space is reclaimed before the deadline; 0 is never.
    pub least: u64,
    /// That of [`crate::RoomSettings`].
    pub reserve: u64,
    /// Bytes per second; 0 is unlimited. A full disk ignores it, and so does a conversion at the deadline.
    pub rate: u64,
    /// The time in which deleted bodies leave the disk; zero is no deadline.
    pub erase_within: Duration,
}

/// What [`Upkeep::step`] did.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Work {
    /// Nothing is due, or possible now.
    Idle,
    /// It converted a part of the old layout.
    Converted,
    /// It freed this many bytes.
    Reclaimed(u64),
}

/// A node's bodies, as of the last [`Upkeep::step`].
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct BodyStatus {
    /// Whether the new layout is in force, and a part of the old one is left.
    pub is_converting: bool,
    /// How far that conversion is.
    pub converted_percent: u32,
    /// Bytes that the conversion has yet to copy.
    pub unconverted: u64,
    /// Bytes of free space that a job waits for.
    pub lacking: u64,
    /// Bytes of all bodies, garbage included.
    pub stored: u64,
    /// Bytes of deleted bodies that are still on the disk. An estimate in the old layout.
    pub garbage: u64,
    /// When the oldest of them was deleted, in Unix seconds; 0 if there is none.
    pub oldest_garbage: u64,
    /// The jobs that have reclaimed space since the start.
    pub jobs: u64,
    /// The bytes that those have freed.
    pub reclaimed: u64,
}

/// The result of one job.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Outcome {
    Idle,
    /// It needs this many more free bytes.
    Lacks(u64),
    /// It freed or copied this many bytes.
    Done(u64),
}

/// Runs the background work of one database. There must be only one.
pub struct Upkeep {
    db: Db,
    settings: UpkeepSettings,
    salt: u64,
    converter: Converter,
    reclaimer: Reclaimer,
    status: BodyStatus,
    /// When the write-ahead log was last replaced, in Unix seconds.
    flushed: Option<u64>,
}

pub(crate) fn unix_seconds(time: SystemTime) -> u64 {
    time.duration_since(UNIX_EPOCH).map_or(0, |it| it.as_secs())
}

impl Upkeep {
    /// Starts no work yet.
    pub fn new(db: Db, settings: UpkeepSettings) -> Self {
        Self {
            db,
            settings,
            salt: u64::from_be_bytes(postino_seal::random()),
            converter: Converter::default(),
            reclaimer: Reclaimer::default(),
            status: BodyStatus::default(),
            flushed: None,
        }
    }

    /// Does what is due. Blocks, until [`Db::break_off_merge`] at most. Call it again at once, or after a
    /// second if it was idle.
    pub fn step(&mut self, now: SystemTime) -> Result<Work, DbError> {
        if self.db.is_stopping() {
            return Ok(Work::Idle);
        }
        let deadline = Deadline {
            within: self.settings.erase_within.as_secs(),
            salt: self.salt,
            now: unix_seconds(now),
        };
        self.db.note_deleted(deadline)?;
        // Also before the job, which may be slow or fail.
        let since = self.publish()?;
        let outcomes = self.run(deadline, since)?;
        if outcomes != [Outcome::Idle; 2] || self.status.lacking > 0 {
            self.count(outcomes);
            self.publish()?;
        }
        Ok(match outcomes {
            [Outcome::Done(freed), _] => Work::Reclaimed(freed),
            [_, Outcome::Done(_)] => Work::Converted,
            _ => Work::Idle,
        })
    }

    /// Returns the outcomes of reclaiming and of converting. `since` is the result of [`Self::publish`].
    fn run(&mut self, deadline: Deadline, since: u64) -> Result<[Outcome; 2], DbError> {
        let (db, UpkeepSettings { least, rate, .. }) = (&self.db, self.settings);
        // A quiet store would keep its write-ahead log, and the deleted bodies in it, indefinitely.
        let flushed = *self.flushed.get_or_insert(deadline.now);
        if deadline.within > 0 && deadline.now.abs_diff(flushed) > deadline.within / 2 {
            db.flush()?;
            self.flushed = Some(deadline.now);
        }
        let is_compacting = db.rotate_eighths(self.settings.reserve)?;
        if !db.has_arrival_order() {
            let merged = match is_compacting {
                true => Outcome::Idle,
                false => db.merge_eighth(least, deadline)?,
            };
            return Ok([merged, Outcome::Idle]);
        }
        let is_full = !db.inner.room.borrow().is_ample();
        let rules = Rules {
            least,
            is_short: is_full || self.is_nearly_full(),
            deadline,
        };
        let rate = if is_full { 0 } else { rate };
        let reclaimed = match db.try_merge_turn() {
            Some(turn) => self.reclaimer.step(db, &turn, rules, rate)?,
            None => Outcome::Idle,
        };
        // Only the conversion erases deleted mail in the eighths now.
        let rate = if deadline.is_late(since) { 0 } else { rate };
        Ok([reclaimed, self.converter.step(db, rate)?])
    }

    /// Whether garbage should go before the disk refuses mail.
    fn is_nearly_full(&self) -> bool {
        self.db.last_disk().is_some_and(|disk| {
            let needed = disk.needed(Room::Low, self.settings.reserve);
            disk.free.saturating_sub(needed) < self.status.garbage / 4
        })
    }

    fn count(&mut self, outcomes: [Outcome; 2]) {
        if let Outcome::Done(freed) = outcomes[0] {
            self.status.jobs += 1;
            self.status.reclaimed += freed;
        }
        let (lacking, job) = match outcomes {
            [_, Outcome::Lacks(bytes)] => (bytes, "convert the bodies"),
            [Outcome::Lacks(bytes), _] => (bytes, "reclaim deleted mail"),
            _ => (0, ""),
        };
        if lacking > 0 && self.status.lacking == 0 {
            let lacking_mib = lacking.div_ceil(1 << 20);
            tracing::warn!(
                lacking_mib,
                "not enough free space to {job}: enlarge the disk"
            );
        }
        self.status.lacking = lacking;
    }

    /// Returns when the oldest garbage in the eighths was deleted; `u64::MAX` if there is none.
    fn publish(&mut self) -> Result<u64, DbError> {
        let (db, status) = (&self.db, &mut self.status);
        let is_adopted = db.has_arrival_order();
        let (old, percent) = db.conversion_progress()?;
        let mut total = db.body_turn()?.total();
        let (garbage, since) = db.deleted_in_eighths()?;
        total.add_garbage(garbage, since);
        status.is_converting = is_adopted && percent < 100;
        (status.unconverted, status.converted_percent) = match is_adopted {
            true => (old, percent),
            false => (0, 0),
        };
        status.stored = total.stored + old;
        (status.garbage, status.oldest_garbage) = (total.garbage, total.oldest);
        *db.inner.body_status.lock() = *status;
        Ok(since)
    }
}

impl Db {
    /// Does no I/O, so a hung disk cannot block it.
    #[doc(hidden)]
    pub fn body_status(&self) -> BodyStatus {
        *self.inner.body_status.lock()
    }
}
