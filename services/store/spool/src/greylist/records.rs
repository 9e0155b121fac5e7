//! Greylisting records (RFC 6647), in the memory of a shard's leader.
//!
//! A full table never evicts a live record, because the client would be deferred at every retry. It
//! lets new attempts pass instead.

use std::collections::HashMap;
use std::time::{Duration, Instant};

const DAY: Duration = Duration::from_secs(24 * 60 * 60);
/// How long a first attempt waits for its retry.
const RETRY_WINDOW: Duration = DAY;
/// How long a client that has retried passes after its last attempt. This covers monthly mail.
const KNOWN_FOR: Duration = DAY.saturating_mul(35);
/// The most records in each table. A full table takes about 7 MiB.
const CAPACITY: usize = 200_000;
/// How often expired records are removed.
const SWEEP_INTERVAL: Duration = Duration::from_secs(600);

/// A delivery attempt to one recipient.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Attempt {
    /// A hash of the client's network and the sender's domain.
    pub(crate) client: u64,
    /// A hash of the client's network, the sender and the recipient.
    pub(crate) triplet: u64,
    /// How long after the first attempt a retry passes.
    pub(crate) delay: Duration,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Outcome {
    Pass,
    Defer,
}

/// The records of this node.
pub(crate) struct Records {
    /// The first attempt of each triplet that has not been retried.
    waiting: HashMap<u64, Instant>,
    /// The last attempt of each client that has retried.
    known: HashMap<u64, Instant>,
    swept: Instant,
}

impl Records {
    pub(crate) fn new(now: Instant) -> Self {
        Self {
            waiting: HashMap::new(),
            known: HashMap::new(),
            swept: now,
        }
    }

    /// Records an attempt and decides on it.
    pub(crate) fn attempt(&mut self, attempt: Attempt, now: Instant) -> Outcome {
        self.sweep(now);
        if let Some(last) = self.known.get_mut(&attempt.client) {
            *last = now;
            return Outcome::Pass;
        }
        match self.waiting.get(&attempt.triplet) {
            Some(first) if now.duration_since(*first) < attempt.delay => Outcome::Defer,
            Some(_) => {
                // Otherwise the triplet's record stays, and lets it pass.
                if self.known.len() < CAPACITY {
                    self.known.insert(attempt.client, now);
                    self.waiting.remove(&attempt.triplet);
                }
                Outcome::Pass
            }
            None if self.waiting.len() >= CAPACITY => Outcome::Pass,
            None => {
                self.waiting.insert(attempt.triplet, now);
                Outcome::Defer
            }
        }
    }

    fn sweep(&mut self, now: Instant) {
        if now.duration_since(self.swept) < SWEEP_INTERVAL {
            return;
        }
        self.swept = now;
        for (table, lifetime) in [
            (&mut self.waiting, RETRY_WINDOW),
            (&mut self.known, KNOWN_FOR),
        ] {
            table.retain(|_, time| now.duration_since(*time) < lifetime);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Outcome::{Defer, Pass};
    use super::*;

    const DELAY: Duration = Duration::from_secs(300);

    fn attempt(client: u64, triplet: u64) -> Attempt {
        Attempt {
            client,
            triplet,
            delay: DELAY,
        }
    }

    #[test]
    fn a_retry_after_the_delay_makes_the_client_known() {
        let start = Instant::now();
        let mut records = Records::new(start);
        for (client, triplet, after, outcome) in [
            (1, 10, Duration::ZERO, Defer),
            (1, 10, DELAY / 2, Defer),
            (1, 11, DELAY, Defer),
            (1, 10, DELAY, Pass),
            (1, 12, DELAY, Pass),
            (2, 20, DELAY, Defer),
            // This retry is too late.
            (2, 20, DAY * 2, Defer),
            // Each attempt renews the client's record.
            (1, 13, DAY * 30, Pass),
            (1, 14, DAY * 60, Pass),
            (1, 15, DAY * 96, Defer),
        ] {
            let decided = records.attempt(attempt(client, triplet), start + after);
            assert_eq!(decided, outcome, "{triplet} after {after:?}");
        }
    }

    #[test]
    fn a_full_table_fails_open_and_keeps_its_records() {
        let start = Instant::now();
        let mut records = Records::new(start);
        for number in 0..CAPACITY as u64 {
            assert_eq!(records.attempt(attempt(number, number), start), Defer);
        }
        let late = attempt(u64::MAX, u64::MAX);
        assert_eq!(records.attempt(late, start), Pass);
        assert_eq!(records.waiting.len(), CAPACITY);
        assert_eq!(records.attempt(attempt(0, 0), start), Defer);
        assert_eq!(records.attempt(late, start + DAY), Defer);
    }
}
