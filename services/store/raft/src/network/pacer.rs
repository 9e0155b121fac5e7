//! Snapshots, backups, accounts that move, and old entries for those who are far behind, leave at a
//! bounded rate, so that they leave room for the work of the day.

use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use crate::runtime::{self, Instant, sleep_until};

/// Bounds the bytes per second of one kind that a node sends: to those who catch up, of backups, or
/// of accounts that move; or that it reads for checksums.
pub struct Pacer {
    rate: u64,
    schedule: Mutex<Option<Instant>>,
}

impl Pacer {
    /// `rate` is in bytes per second; 0 is without limit.
    pub fn new(rate: u64) -> Self {
        Self {
            rate,
            schedule: Mutex::new(None),
        }
    }

    /// Waits until `bytes` more may leave.
    pub async fn pass(&self, bytes: usize) {
        if let Some(at) = self.turn(bytes) {
            sleep_until(at).await;
        }
    }

    /// The same on a thread that may block.
    pub fn pass_blocking(&self, bytes: usize) {
        if let Some(at) = self.turn(bytes) {
            std::thread::sleep(at.saturating_duration_since(runtime::now()));
        }
    }

    /// When `bytes` more may leave; `None` without a limit.
    fn turn(&self, bytes: usize) -> Option<Instant> {
        if self.rate == 0 {
            return None;
        }
        let mut schedule = self.schedule.lock().unwrap_or_else(PoisonError::into_inner);
        let (at, next) = plan(*schedule, runtime::now(), bytes, self.rate);
        *schedule = Some(next);
        Some(at)
    }
}

/// When `bytes` may leave, and when the next ones may.
fn plan(free: Option<Instant>, now: Instant, bytes: usize, rate: u64) -> (Instant, Instant) {
    let at = free.map_or(now, |free| free.max(now));
    let nanos = (bytes as u128 * 1_000_000_000) / u128::from(rate.max(1));
    let takes = Duration::from_nanos(u64::try_from(nanos).unwrap_or(u64::MAX));
    (at, at + takes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bytes_leave_one_after_another_and_idle_time_is_not_saved_up() {
        let now = Instant::now();
        let (first, next) = plan(None, now, 500, 1000);
        assert_eq!((first, next), (now, now + Duration::from_millis(500)));
        let (second, next) = plan(Some(next), now, 1000, 1000);
        assert_eq!(second, now + Duration::from_millis(500));
        let later = now + Duration::from_secs(60);
        assert_eq!(plan(Some(next), later, 1, 1000).0, later);
    }

    #[test]
    fn a_thread_that_reads_too_fast_waits() {
        let (pacer, began) = (Pacer::new(10_000), Instant::now());
        for _ in 0..3 {
            pacer.pass_blocking(500);
        }
        assert!(began.elapsed() >= Duration::from_millis(100));
    }
}
