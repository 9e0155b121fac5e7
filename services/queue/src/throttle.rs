//! Spaces the deliveries to one site evenly, to keep a configured rate.

use std::time::Duration;

use tokio::time::Instant;

/// The longest wait of a message that keeps its place at the site.
const NEAR: Duration = Duration::from_secs(2);
/// The longest time over which postponed messages are spread.
const SPREAD: Duration = Duration::from_secs(30);

/// How long a message waits for the rate. Neither wait is an attempt.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Wait {
    /// It may be sent after this time.
    Reserved(Duration),
    /// It leaves the site and asks again after this time.
    Postponed(Duration),
}

/// The rate state of one site.
#[derive(Debug, Default)]
pub(crate) struct Throttle {
    /// When the next delivery may begin.
    next: Option<Instant>,
    /// Grows with the backlog, so that postponed messages do not all return at once.
    spread: Duration,
}

impl Throttle {
    /// Asks for the next start time. `random` is in 0..1.
    pub(crate) fn reserve(&mut self, interval: Duration, now: Instant, random: f64) -> Wait {
        let start = self.next.map_or(now, |next| next.max(now));
        let wait = start - now;
        if wait > NEAR {
            let later = wait - NEAR / 2 + self.spread.mul_f64(random);
            self.spread = (self.spread + interval).min(SPREAD);
            return Wait::Postponed(later);
        }
        self.next = Some(start + interval);
        self.spread = self.spread.saturating_sub(interval);
        Wait::Reserved(wait)
    }

    /// Whether a delivery would have to wait.
    pub(crate) fn is_closed(&self, now: Instant) -> bool {
        self.next.is_some_and(|next| next > now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn deliveries_are_spaced_and_distant_ones_reserve_nothing() {
        let (mut throttle, start) = (Throttle::default(), Instant::now());
        let secs = Duration::from_secs;
        for (at, expected) in [
            (0, Wait::Reserved(secs(0))),
            (0, Wait::Reserved(secs(2))),
            (0, Wait::Postponed(secs(3))),
            (0, Wait::Postponed(secs(4))),
            (3, Wait::Reserved(secs(1))),
            // Idle time earns no burst.
            (60, Wait::Reserved(secs(0))),
            (60, Wait::Reserved(secs(2))),
        ] {
            assert_eq!(throttle.reserve(secs(2), start + secs(at), 0.5), expected);
        }
        assert!(throttle.is_closed(start + secs(63)));
        assert!(!throttle.is_closed(start + secs(64)));
    }
}
