//! When the next batch of local deliveries starts.

use std::sync::{Arc, Weak};
use std::time::Duration;

use tokio::time::Instant;

/// The pause after a batch, for each of its deliveries to a shard. So batches grow above 100 deliveries a
/// second, and shrink below that.
const STEP: Duration = Duration::from_millis(10);
const LONGEST: Duration = Duration::from_millis(200);

/// What is known of the last batch.
#[derive(Default)]
pub(super) struct Pace {
    pause_ends: Option<Instant>,
    had_several: bool,
    calls: Weak<()>,
}

/// The calls of a batch hold it until they end.
pub(super) type Running = Arc<()>;

impl Pace {
    /// Until when a message waits for others. It does not if the last one went alone and is done.
    pub(super) fn wait(&self, now: Instant) -> Option<Instant> {
        let is_busy = self.had_several || self.calls.strong_count() > 0;
        self.pause_ends.filter(|end| is_busy && now < *end)
    }

    /// Records the start of a batch.
    pub(super) fn start(&mut self, now: Instant, messages: usize, deliveries: usize) -> Running {
        let pause = STEP.saturating_mul(u32::try_from(deliveries).unwrap_or(u32::MAX));
        let running = Running::default();
        *self = Self {
            pause_ends: Some(now + pause.min(LONGEST)),
            had_several: messages > 1,
            calls: Arc::downgrade(&running),
        };
        running
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_busy_queue_waits() {
        let (mut pace, now) = (Pace::default(), Instant::now());
        assert_eq!(pace.wait(now), None);
        let running = pace.start(now, 1, 9);
        assert_eq!(pace.wait(now), Some(now + STEP * 9));
        drop(running);
        assert_eq!(pace.wait(now), None);

        drop(pace.start(now, 100, 900));
        assert_eq!(pace.wait(now), Some(now + LONGEST));
        // A call that hangs prolongs no pause.
        let _running = pace.start(now, 100, 900);
        assert_eq!(pace.wait(now + LONGEST), None);
    }
}
