//! Rewrites one slice without its garbage.
//!
//! The order protects mail: list the garbage that no view sees, sync, compact, check that it is gone, and drop
//! its records. A compaction is durable at once, so without the sync a power cut could bring a link back. After
//! a crash at any step, the job is simply repeated.

use std::collections::BTreeSet;
use std::sync::MutexGuard;
use std::time::{Duration, Instant, SystemTime};

use rocksdb::{BottommostLevelCompaction, CompactOptions};

use super::CONTENTS;
use super::format::{Garbage, Number, Slice};
use super::schedule::{self, Deadline, Reason, Rules};
use crate::family::{FULL_TABLES, Merging};
use crate::read::{bounded, once};
use crate::upkeep::{Outcome, unix_seconds};
use crate::{Db, DbError, Family, KeyRange, Read, Step};

/// Records that one batch drops.
const PAGE: usize = 1024;
/// The longest wait for a flush before a job.
const SETTLING: Duration = Duration::from_millis(500);

/// The garbage of a slice that no view sees.
pub(crate) struct Job {
    slice: u32,
    /// Sorted, and in step with `sizes`.
    dead: Vec<Number>,
    sizes: Vec<u64>,
    /// No other garbage of the slice is older.
    oldest_left: u64,
}

/// Chooses slices, and reclaims them.
#[derive(Default)]
pub(crate) struct Reclaimer {
    /// The slices whose garbage views still saw, at this horizon and state of the disk.
    blocked: BTreeSet<u32>,
    blocked_at: (u64, bool),
}

impl Reclaimer {
    /// Reclaims one slice, if any is due. `rate` is in bytes per second, and 0 is unlimited.
    pub(crate) fn step(
        &mut self,
        db: &Db,
        _merging: &MutexGuard<'_, ()>,
        rules: Rules,
        rate: u64,
    ) -> Result<Outcome, DbError> {
        let horizon = db.horizon()?;
        if self.blocked_at != (horizon, rules.is_short) {
            self.blocked_at = (horizon, rules.is_short);
            self.blocked.clear();
        }
        let due = schedule::due(&db.body_turn()?.all, &self.blocked, rules);
        let mut outcome = Outcome::Idle;
        for (id, reason) in due.iter().copied() {
            let slice = db.body_turn()?.get(id);
            let least = match reason {
                Reason::Deadline => 0,
                Reason::Empty => slice.garbage,
                Reason::Space if rules.is_short => slice.stored * schedule::LEAST_SHARE / 1000,
                Reason::Space => slice.garbage / 2,
            };
            let job = db.list_garbage(id, horizon)?;
            if job.sizes.iter().sum::<u64>() < least.max(1) {
                self.blocked.insert(id);
                continue;
            }
            outcome = db.reclaim(&job, rate)?;
            if !matches!(outcome, Outcome::Lacks(_)) {
                break;
            }
        }
        if !due.is_empty() {
            return Ok(outcome);
        }
        match db.take_fragmented_slice()? {
            Some(id) => db.reclaim(&db.list_garbage(id, horizon)?, rate),
            None => Ok(Outcome::Idle),
        }
    }
}

impl Db {
    /// The stamp below which no view sees garbage, now or later.
    pub(crate) fn horizon(&self) -> Result<u64, DbError> {
        let mut turn = self.body_turn()?;
        // In the turn, each record with a lower stamp is completely written.
        let now = self.inner.rocks.latest_sequence_number();
        if !self.has_view_before(now)? {
            (turn.horizon, turn.mark) = (now, now);
        } else if !self.has_view_before(turn.mark)? {
            (turn.horizon, turn.mark) = (turn.mark, now);
        }
        Ok(turn.horizon)
    }

    pub(crate) fn list_garbage(&self, slice: u32, horizon: u64) -> Result<Job, DbError> {
        let mut job = Job {
            slice,
            dead: Vec::new(),
            sizes: Vec::new(),
            oldest_left: unix_seconds(SystemTime::now()),
        };
        let mut rows = self.scan(Family::Meta, Garbage::range(slice));
        while let Some((key, value)) = rows.advance()? {
            let garbage = Garbage::decode(value)?;
            if garbage.stamp < horizon {
                job.dead.push(Number::parse(key)?);
                job.sizes.push(garbage.size);
            } else {
                job.oldest_left = job.oldest_left.min(garbage.time);
            }
        }
        Ok(job)
    }

    /// Runs a job. The caller holds the turn to merge, since before it listed the garbage.
    pub(crate) fn reclaim(&self, job: &Job, rate: u64) -> Result<Outcome, DbError> {
        let (range, freed) = (Number::range(job.slice), job.sizes.iter().sum());
        let (start, end) = (&range.start, &range.cut_end());
        let lacking = || Ok::<_, DbError>(self.space_for(job)?.saturating_sub(self.free_space()?));
        if let lacking @ 1.. = lacking()? {
            return Ok(Outcome::Lacks(lacking));
        }
        self.close_slice(&mut self.body_turn()?, job.slice)?;
        self.sync_wal()?;
        self.await_last_level()?;
        // The flush may have added a file that spans slices.
        if let lacking @ 1.. = lacking()? {
            return Ok(Outcome::Lacks(lacking));
        }
        let mut options = CompactOptions::default();
        options.set_bottommost_level_compaction(BottommostLevelCompaction::ForceOptimized);
        let compact = || self.merge_range(CONTENTS, Some(start), Some(end), options);
        let filter = &self.inner.options.filter;
        self.move_files_down(false);
        let is_done = self.step(Step::Drop, |_| filter.dropping(&job.dead, rate, compact));
        self.move_files_down(true);
        if !is_done {
            return Ok(Outcome::Idle);
        }
        // RocksDB does not return the outcome of a compaction.
        self.visit_contents(
            &range,
            &mut |number, _| match job.dead.binary_search(&number) {
                Ok(_) => {
                    Err(std::io::Error::other("the compaction of a slice did not finish").into())
                }
                Err(_) => Ok(true),
            },
        )?;
        self.step(Step::Sweep, |db| db.drop_records(job))?;
        Ok(Outcome::Done(freed))
    }

    /// The free bytes that a job needs. It also rewrites what other slices have in the same files.
    pub(super) fn space_for(&self, job: &Job) -> Result<u64, DbError> {
        let range = Number::range(job.slice);
        let own = self.size_between(&self.column(CONTENTS), &range.start, &range.cut_end());
        let others = self.files_around(job.slice)?.saturating_sub(own);
        let stored = self.body_turn()?.get(job.slice).stored;
        let live = stored.saturating_sub(job.sizes.iter().sum());
        Ok(own.min(live) + others + self.slice_size() / 4)
    }

    /// Switches RocksDB's own compactions of the contents. While a job reads level 0, new files cannot move
    /// down, and RocksDB would merge them again and again, on the thread of the other families.
    fn move_files_down(&self, is_on: bool) {
        if self.inner.options.merging == Merging::Automatic && !self.is_stopping() {
            // The option also holds if RocksDB cannot write its file of options.
            let _ = self.disable_compactions(CONTENTS, if is_on { "false" } else { "true" });
        }
    }

    /// A job that reads level 0 takes its other files along.
    fn await_last_level(&self) -> Result<(), DbError> {
        let deadline = Instant::now() + SETTLING;
        while self.inner.options.merging == Merging::Automatic
            && self.column_property(CONTENTS, FULL_TABLES)? + self.first_level_files(CONTENTS)? > 0
            && Instant::now() < deadline
        {
            std::thread::sleep(SETTLING / 100);
        }
        Ok(())
    }

    /// Sets the times that lie in the future to now. The caller holds the turn to merge.
    pub(crate) fn correct_garbage_times(&self, deadline: Deadline) -> Result<(), DbError> {
        let turn = self.body_turn()?;
        let ahead = turn.all.iter().filter(|it| deadline.is_future(it.1.oldest));
        let ahead: Vec<u32> = ahead.map(|(id, _)| *id).collect();
        drop(turn);
        for id in ahead {
            let mut batch = self.batch();
            let mut rows = self.scan(Family::Meta, Garbage::range(id));
            while let Some((key, value)) = rows.advance()? {
                let mut garbage = Garbage::decode(value)?;
                garbage.time = garbage.time.min(deadline.now);
                batch.put(Family::Meta, key, garbage.encode());
            }
            let mut turn = self.body_turn()?;
            let mut slice = turn.get(id);
            slice.oldest = slice.oldest.min(deadline.now);
            batch.put(Family::Meta, Slice::key(id), slice.encode());
            self.commit(batch, &[])?;
            turn.all.insert(id, slice);
        }
        Ok(())
    }

    fn drop_records(&self, job: &Job) -> Result<(), DbError> {
        for (dead, sizes) in job.dead.chunks(PAGE).zip(job.sizes.chunks(PAGE)) {
            let mut batch = self.batch();
            for number in dead {
                batch.delete(Family::Meta, Garbage::key(*number));
            }
            let mut turn = self.body_turn()?;
            let (mut slice, size) = (turn.get(job.slice), sizes.iter().sum());
            slice.stored = slice.stored.saturating_sub(size);
            slice.garbage = slice.garbage.saturating_sub(size);
            if slice.garbage == 0 {
                slice.oldest = 0;
            } else if dead.last() == job.dead.last() {
                slice.oldest = job.oldest_left;
            }
            // It is not the head, whose row keeps numbers from being issued again.
            match slice.stored {
                0 => batch.delete(Family::Meta, Slice::key(job.slice)),
                _ => batch.put(Family::Meta, Slice::key(job.slice), slice.encode()),
            }
            self.commit(batch, &[])?;
            match slice.stored {
                0 => turn.all.remove(&job.slice),
                _ => turn.all.insert(job.slice, slice),
            };
        }
        Ok(())
    }

    /// Shows the stored contents of a range, garbage included, until `visit` returns false.
    pub(crate) fn visit_contents(
        &self,
        range: &KeyRange,
        visit: &mut Visit<'_>,
    ) -> Result<(), DbError> {
        let (contents, options) = (self.column(CONTENTS), bounded(once(), range));
        let mut rows = self.inner.rocks.raw_iterator_cf_opt(&contents, options);
        rows.seek_to_first();
        while let Some((key, value)) = rows.item()
            && visit(Number::parse(key)?, value)?
        {
            rows.next();
        }
        self.checked(rows.status())
    }
}

type Visit<'a> = dyn FnMut(Number, &[u8]) -> Result<bool, DbError> + 'a;
