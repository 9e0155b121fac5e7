//! The time by which data is erased. It does not follow a clock that jumps ahead.

use tokio::time::Instant;

/// How many times as fast as monotonic time the clock may run, to catch up after a downtime.
const CATCH_UP: u32 = 2;

/// Follows the time of day at a bounded rate, and is never ahead of it.
#[derive(Debug, Default)]
pub struct ExpiryClock(Option<(u64, Instant)>);

impl ExpiryClock {
    /// The time at `instant`, when the node's clock says `now_ms`. The first call starts at `start_ms`, a
    /// time that is known to have passed. All are Unix milliseconds.
    pub fn advance(&mut self, start_ms: u64, now_ms: u64, instant: Instant) -> u64 {
        let (from, since) = self.0.unwrap_or((start_ms, instant));
        let passed = instant.saturating_duration_since(since) * CATCH_UP;
        let passed = u64::try_from(passed.as_millis()).unwrap_or(u64::MAX);
        let reached = now_ms.min(from.saturating_add(passed));
        // A clock that is behind for a while must not delay expiry afterwards.
        self.0 = Some((self.0.map_or(reached, |_| reached.max(from)), instant));
        reached
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    const DAY: u64 = 86_400_000;

    #[test]
    fn a_jump_gains_at_most_the_time_that_it_lasts() {
        let (start, mut clock) = (Instant::now(), ExpiryClock::default());
        let mut at =
            |seconds, now_ms| clock.advance(DAY, now_ms, start + Duration::from_secs(seconds));
        assert_eq!(at(0, 60 * DAY), DAY);
        assert_eq!(at(60, 60 * DAY), DAY + 120_000);
        assert_eq!(at(200, DAY + 200_000), DAY + 200_000);
        assert_eq!(at(210, 5), 5);
        assert_eq!(at(220, DAY + 220_000), DAY + 220_000);
    }
}
