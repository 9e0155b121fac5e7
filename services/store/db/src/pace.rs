//! Keeps background work from taking the disk away from mail.

use std::thread::sleep;
use std::time::{Duration, Instant};

use crate::{Db, DbError};

/// Shorter waits are added up.
const SHORTEST: Duration = Duration::from_millis(2);
/// The longest wait, so that the process can stop. Also the most time that slow work makes up for.
const LONGEST: Duration = Duration::from_secs(1);
/// Bytes of bulk writes that a commit's sync may have to wait for.
const UNSYNCED: u64 = 4 << 20;

/// Limits work to a number of bytes per second.
pub(crate) struct Pace {
    /// 0 is unlimited.
    rate: u64,
    /// When the work so far may be done.
    due: Instant,
    unsynced: u64,
}

impl Pace {
    pub(crate) fn new(rate: u64) -> Self {
        Self {
            rate,
            due: Instant::now(),
            unsynced: 0,
        }
    }

    /// Sleeps if the work is ahead of the rate.
    pub(crate) fn spend(&mut self, bytes: u64) {
        let Some(nanos) = bytes.saturating_mul(1_000_000_000).checked_div(self.rate) else {
            return;
        };
        let now = Instant::now();
        if now > self.due + LONGEST {
            self.due = now;
        }
        self.due += Duration::from_nanos(nanos);
        let wait = self.due.saturating_duration_since(now);
        if wait >= SHORTEST {
            sleep(wait.min(LONGEST));
        }
    }

    /// As [`Self::spend`], after a batch of bodies. Also lets the write-ahead log and the flushes catch up.
    pub(crate) fn wrote(&mut self, db: &Db, bytes: u64) -> Result<(), DbError> {
        self.spend(bytes);
        self.unsynced += bytes;
        if self.unsynced >= UNSYNCED {
            self.unsynced = 0;
            db.sync_wal()?;
            db.note_sync();
        }
        // If flushes have failed, the next write tells.
        let deadline = Instant::now() + LONGEST;
        while db.has_flush_backlog() && Instant::now() < deadline {
            sleep(SHORTEST);
        }
        Ok(())
    }
}
