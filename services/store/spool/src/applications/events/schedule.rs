//! When an endpoint gets its next batch. It is in the leader's memory, so a new leader may repeat a batch.

use std::collections::HashMap;
use std::time::Duration;

use tokio::time::Instant;

/// How long a batch may be under way.
const LEASE: Duration = Duration::from_secs(60);
/// The pause between probes of an endpoint at which all events fail.
const PROBE: Duration = Duration::from_secs(1);
/// Without untried events, the pause is this part of the time since it last had one, or began to fail.
const PAUSE_DIVISOR: u32 = 10;
const LONGEST_PAUSE: Duration = Duration::from_secs(60);

/// An account, and one of its webhooks.
pub(super) type Endpoint = (u64, u64);

/// What an endpoint can be sent now.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Ready {
    Untried,
    OnlyRetries,
}

/// What the latest batch of an endpoint has shown.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(super) enum Health {
    #[default]
    Unknown,
    /// It has accepted an event.
    Accepting,
    /// It has accepted no event of this number of batches.
    Failing {
        batches: u32,
        /// When the first of them ended, or an untried event was last handed out.
        since: Instant,
        /// When the latest ended.
        latest: Instant,
    },
}

#[derive(Default)]
struct State {
    health: Health,
    /// The stream that has the lease, and the lease's end.
    lease: Option<(u64, Instant)>,
}

impl State {
    fn is_leased(&self, now: Instant) -> bool {
        self.lease.is_some_and(|(_, until)| until > now)
    }
}

/// The endpoints of a shard that have events.
#[derive(Default)]
pub(super) struct Schedule {
    states: HashMap<Endpoint, State>,
    /// The number of the latest stream.
    streams: u64,
}

impl Schedule {
    /// The number of a new stream.
    pub(super) fn open(&mut self) -> u64 {
        self.streams += 1;
        self.streams
    }

    /// Leases an endpoint unless it has to wait.
    pub(super) fn lease(
        &mut self,
        endpoint: Endpoint,
        ready: Ready,
        stream: u64,
        now: Instant,
    ) -> Option<Health> {
        let state = self.states.entry(endpoint).or_default();
        let is_paused = match (state.health, ready) {
            (Health::Unknown | Health::Accepting, _) => false,
            (Health::Failing { latest, .. }, Ready::Untried) => now < latest + PROBE,
            (Health::Failing { since, latest, .. }, Ready::OnlyRetries) => {
                now < latest + ((latest - since) / PAUSE_DIVISOR).clamp(PROBE, LONGEST_PAUSE)
            }
        };
        if is_paused || state.is_leased(now) {
            return None;
        }
        if let (Health::Failing { since, .. }, Ready::Untried) = (&mut state.health, ready) {
            *since = now;
        }
        state.lease = Some((stream, now + LEASE));
        Some(state.health)
    }

    /// Ends a lease under which nothing was sent.
    pub(super) fn release(&mut self, endpoint: Endpoint) {
        self.states.entry(endpoint).or_default().lease = None;
    }

    /// Ends a batch of which the endpoint has accepted an event.
    pub(super) fn accepted(&mut self, endpoint: Endpoint) {
        let (health, lease) = (Health::Accepting, None);
        self.states.insert(endpoint, State { health, lease });
    }

    /// Ends a batch of which it has accepted none.
    pub(super) fn failed(&mut self, endpoint: Endpoint, now: Instant) {
        let state = self.states.entry(endpoint).or_default();
        let (batches, since) = match state.health {
            Health::Failing { batches, since, .. } => (batches.wrapping_add(1), since),
            Health::Unknown | Health::Accepting => (1, now),
        };
        state.lease = None;
        state.health = Health::Failing {
            batches,
            since,
            latest: now,
        };
    }

    /// Ends the leases of a stream.
    pub(super) fn close(&mut self, stream: u64) {
        for state in self.states.values_mut() {
            state.lease = state.lease.filter(|(holder, _)| *holder != stream);
        }
    }

    /// Forgets the endpoints that have no events any more. `listed` is sorted.
    pub(super) fn prune(&mut self, listed: &[Endpoint], now: Instant) {
        self.states
            .retain(|endpoint, it| it.is_leased(now) || listed.binary_search(endpoint).is_ok());
    }
}

#[cfg(test)]
mod tests {
    use Ready::{OnlyRetries, Untried};

    use super::*;

    const DEAD: Endpoint = (7, 1);
    const LIVE: Endpoint = (7, 2);

    #[test]
    fn a_lease_ends_with_its_batch_its_stream_or_its_time() {
        let (mut schedule, now) = (Schedule::default(), Instant::now());
        assert_eq!(schedule.lease(LIVE, Untried, 1, now), Some(Health::Unknown));
        schedule.close(2);
        schedule.prune(&[], now);
        assert_eq!(schedule.lease(LIVE, Untried, 2, now), None);
        schedule.close(1);
        assert!(schedule.lease(LIVE, Untried, 2, now).is_some());
        schedule.accepted(LIVE);
        for (stream, now) in [(3, now), (4, now + LEASE)] {
            let health = schedule.lease(LIVE, Untried, stream, now);
            assert_eq!(health, Some(Health::Accepting));
        }
        schedule.prune(&[], now + 2 * LEASE);
        assert!(schedule.states.is_empty());
    }

    /// The seconds between the last two batches of an endpoint that fails for an hour.
    fn last_pause(schedule: &mut Schedule, ready: Ready, start: Instant) -> u64 {
        let mut seconds = Vec::new();
        for tick in 0..4 * 3600 {
            let now = start + Duration::from_millis(250 * tick);
            if schedule.lease(DEAD, ready, 1, now).is_some() {
                schedule.failed(DEAD, now);
                assert!(seconds.last().is_none_or(|last| tick / 4 > *last));
                seconds.push(tick / 4);
            }
            assert!(schedule.lease(LIVE, ready, 1, now).is_some());
            schedule.accepted(LIVE);
        }
        seconds[seconds.len() - 1] - seconds[seconds.len() - 2]
    }

    #[test]
    fn a_failing_endpoint_gets_an_untried_event_each_second_and_fewer_retries() {
        let (mut schedule, start) = (Schedule::default(), Instant::now());
        assert_eq!(last_pause(&mut schedule, OnlyRetries, start), 60);
        let later = start + Duration::from_secs(3601);
        assert!(schedule.lease(DEAD, Untried, 1, later).is_some());
        schedule.release(DEAD);
        assert_eq!(last_pause(&mut schedule, Untried, later), 1);
        // The retry of that event does not wait for a minute.
        let soon = later + Duration::from_secs(3601);
        assert!(schedule.lease(DEAD, OnlyRetries, 1, soon).is_some());
    }
}
