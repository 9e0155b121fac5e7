//! The latest outage of each shard, as the calls of one client have seen it.
//!
//! A message also waits for calls that are not its own: a batch, a listing, a lease. It finds the cause here.

use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use postino_proto::store::v1::Topology;
use postino_telemetry::outage::Outage;
use postino_types::ShardId;

use crate::attempts::Cause;
use crate::failover::NOTICED;

/// Failures that are further apart belong to different outages.
const GAP: Duration = Duration::from_secs(2);
/// A wait that goes on for this long after an outage has another cause.
const RECENT: Duration = Duration::from_secs(5);

#[derive(Default)]
pub(crate) struct Outages(Mutex<State>);

#[derive(Default)]
struct State {
    latest: HashMap<ShardId, Latest>,
    /// The term and endpoint of each shard's last known leader, also during an election.
    leaders: HashMap<ShardId, (u64, String)>,
    /// Node ids by endpoint.
    nodes: HashMap<String, u64>,
}

struct Latest {
    outage: Outage,
    /// Whether a call to its peer has failed.
    is_proven: bool,
}

impl Outages {
    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn learn(&self, topology: &Topology) {
        let mut state = self.lock();
        for leader in topology.leaders.iter().filter(|it| !it.endpoint.is_empty()) {
            if leader.node != 0 {
                state.nodes.insert(leader.endpoint.clone(), leader.node);
            }
            let known = state.leaders.entry(ShardId::new(leader.shard)).or_default();
            if leader.term >= known.0 {
                *known = (leader.term, leader.endpoint.clone());
            }
        }
    }

    /// The endpoint of the shard's last known leader.
    pub(crate) fn last_leader(&self, shard: ShardId) -> Option<String> {
        self.lock().leaders.get(&shard).map(|it| it.1.clone())
    }

    pub(crate) fn node(&self, endpoint: &str) -> Option<u64> {
        self.lock().nodes.get(endpoint).copied()
    }

    pub(crate) fn note(&self, shard: ShardId, outage: &Outage, cause: &Cause) {
        let mut new = Latest {
            outage: outage.clone(),
            is_proven: *cause == Cause::Down,
        };
        let mut state = self.lock();
        let ongoing = state.latest.remove(&shard);
        if let Some(mut other) = ongoing.filter(|it| outage.since <= it.outage.until + GAP) {
            if other.is_proven || !new.is_proven {
                std::mem::swap(&mut new, &mut other);
            }
            new.outage.join(&other.outage);
        }
        state.latest.insert(shard, new);
    }

    /// Extends a recent outage until `now`, for a caller that could not use the shard earlier.
    pub(crate) fn extend(&self, shard: ShardId, now: Instant) {
        let mut state = self.lock();
        let latest = state.latest.get_mut(&shard);
        if let Some(latest) = latest.filter(|it| now <= it.outage.until + RECENT) {
            latest.outage.until = now;
        }
    }

    /// The shard's outage, if it ended shortly before `now`.
    pub(crate) fn recent(&self, shard: ShardId, now: Instant) -> Option<Outage> {
        let outage = self.lock().latest.get(&shard)?.outage.clone();
        (now <= outage.until + RECENT).then_some(outage)
    }

    /// The part of a recent outage that falls into a wait which ends now, unless that part is brief.
    pub(crate) fn within(&self, shard: ShardId, wait: Duration) -> Option<Outage> {
        // Prompt work takes no lock.
        if wait < NOTICED {
            return None;
        }
        let now = Instant::now();
        let mut outage = self.recent(shard, now)?;
        if let Some(began) = now.checked_sub(wait) {
            outage.since = outage.since.max(began);
        }
        (outage.length() >= NOTICED).then_some(outage)
    }
}

#[cfg(test)]
mod tests {
    use postino_proto::store::v1::ShardLeader;
    use postino_telemetry::outage::FailedPeer;

    use super::*;

    const SHARD: ShardId = ShardId::new(1);

    fn outage(start: Instant, since: u64, until: u64, peer: &str) -> Outage {
        Outage {
            since: start + Duration::from_secs(since),
            until: start + Duration::from_secs(until),
            shard: Some(SHARD.get()),
            peer: Some(FailedPeer::at(peer, None)),
        }
    }

    #[test]
    fn an_outage_names_the_first_peer_that_has_certainly_failed() {
        let (outages, start) = (Outages::default(), Instant::now());
        let guess = Cause::Leaderless(None);
        for (since, peer, cause, first, named) in [
            (0, "guessed", &guess, 0, "guessed"),
            (1, "dead", &Cause::Down, 0, "dead"),
            (3, "slow", &Cause::Down, 0, "dead"),
            (7, "next", &guess, 7, "next"),
        ] {
            let failure = outage(start, since, since + 1, peer);
            outages.note(SHARD, &failure, cause);
            let expected = outage(start, first, since + 1, named);
            assert_eq!(outages.recent(SHARD, failure.until), Some(expected));
        }
        assert_eq!(outages.recent(SHARD, start + Duration::from_secs(14)), None);
    }

    #[test]
    fn a_wait_gets_only_its_own_part_of_an_outage() {
        let (outages, start) = (Outages::default(), Instant::now());
        let mut failure = outage(start, 0, 0, "dead");
        failure.since = start.checked_sub(Duration::from_secs(9)).unwrap();
        outages.note(SHARD, &failure, &Cause::Down);
        let length = |shard, ms| {
            let within = outages.within(shard, Duration::from_millis(ms));
            within.map(|it| it.length().as_secs())
        };
        assert_eq!(length(SHARD, 60_000), Some(9));
        assert_eq!(length(SHARD, 3900), Some(3));
        assert_eq!(length(SHARD, 99), None);
        assert_eq!(length(ShardId::new(2), 60_000), None);
    }

    #[test]
    fn the_lost_leader_is_known_during_an_election() {
        let outages = Outages::default();
        for (term, endpoint, node) in [(5, "a", 7), (4, "b", 8), (6, "", 0)] {
            let leaders = vec![ShardLeader {
                shard: SHARD.get(),
                term,
                endpoint: endpoint.to_owned(),
                node,
            }];
            outages.learn(&Topology {
                leaders,
                ..Topology::default()
            });
            assert_eq!(outages.last_leader(SHARD).as_deref(), Some("a"));
        }
        assert_eq!(outages.node("a"), Some(7));
    }
}
