//! Who takes over from a leader, and what the leader does if nobody does.

use std::time::Duration;

use openraft::ServerState;
use openraft::async_runtime::watch::WatchReceiver;
use postino_types::ShardId;

use super::health::{Fitness, Monitor};
use super::lease::Lease;
use super::membership::{CAUGHT_UP, answering};
use super::settings::RaftSettings;
use super::types::Raft;

/// The pause between two attempts of a sick leader to step down. A failed one costs an election.
const RETRY: Duration = Duration::from_secs(5);
/// The campaigns that a sick replica, or one that has abdicated, leaves to the others.
const DEFERRED: u32 = 3;

/// Another voter that answers its leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Heir {
    pub node: u64,
    pub fitness: Fitness,
    /// How much of the log it has.
    pub matched: Option<u64>,
    /// Whether it has nearly all that is committed, so that it can take over at once.
    pub is_near: bool,
}

/// The voters that could take over; none unless this replica leads.
pub(crate) fn heirs(
    shard: ShardId,
    raft: &Raft,
    lease: &Lease,
    monitor: &Monitor,
    settings: &RaftSettings,
) -> Vec<Heir> {
    let metrics = raft.metrics();
    let now = metrics.borrow_watched();
    let answering = answering(&now, lease, settings.patience());
    let committed = now.local_committed.map_or(0, |id| id.index);
    let heir = |node: u64| {
        let matched = now.replication.as_ref()?.get(&node)?.map(|id| id.index);
        (node != now.id && answering.contains(&node)).then(|| Heir {
            node,
            fitness: monitor.fitness(shard, node),
            matched,
            is_near: matched.is_some_and(|index| index + CAUGHT_UP >= committed),
        })
    };
    now.membership_config.voter_ids().filter_map(heir).collect()
}

/// The healthiest heirs, and of those the ones with most of the log. Shards and tries take them in turn, so that a
/// node does not leave all its shards to one other.
pub(crate) fn choose(mut heirs: Vec<Heir>, shard: ShardId, tries: usize) -> Option<u64> {
    let best = heirs.iter().map(|it| (!it.is_near, it.fitness)).min()?;
    heirs.retain(|it| (!it.is_near, it.fitness) == best);
    let furthest = heirs.iter().map(|it| it.matched).max().flatten();
    heirs.retain(|it| it.matched.map(|index| index + CAUGHT_UP) >= furthest);
    let turn = (shard.get() as usize + tries).checked_rem(heirs.len())?;
    heirs.get(turn).map(|heir| heir.node)
}

/// The heirs that a sick leader may step down for.
pub(crate) fn sound(mut heirs: Vec<Heir>) -> Vec<Heir> {
    heirs.retain(|heir| heir.is_near && heir.fitness != Fitness::Sick);
    heirs
}

/// What a replica does about its leadership.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Duty {
    Stay,
    /// It transfers its leadership to one of the [`sound`] heirs.
    StepDown,
    /// It stops leading in this term without a successor. openraft cannot take a transfer back, and a leader whose
    /// transfer has failed accepts no writes.
    Abdicate(u64),
}

/// What a replica remembers of its leadership from one heartbeat to the next.
#[derive(Default)]
pub(crate) struct Tenure {
    /// The term whose lease has ended, and since when.
    revoked: Option<(u64, Duration)>,
    abdicated: u64,
    stepped_down: Option<Duration>,
    /// The term in which campaigns were deferred, and how many.
    deferred: (u64, u32),
}

impl Tenure {
    /// Decides at one heartbeat.
    pub(crate) fn duty(
        &mut self,
        shard: ShardId,
        raft: &Raft,
        lease: &Lease,
        monitor: &Monitor,
        settings: &RaftSettings,
    ) -> Duty {
        let (leads, term) = {
            let metrics = raft.server_metrics();
            let now = metrics.borrow_watched();
            (now.state == ServerState::Leader, now.vote.leader_id.term)
        };
        if !leads || term <= self.abdicated {
            return Duty::Stay;
        }
        let now = lease.now();
        if lease.is_revoked(term) {
            let known = self.revoked.filter(|(revoked, _)| *revoked == term);
            let (_, since) = *self.revoked.insert(known.unwrap_or((term, now)));
            if now < since + settings.election_max {
                return Duty::Stay;
            }
            self.abdicated = term;
            return Duty::Abdicate(term);
        }
        let is_due = monitor.fitness(shard, *raft.node_id()) == Fitness::Sick
            && self.stepped_down.is_none_or(|at| now >= at + RETRY)
            && !sound(heirs(shard, raft, lease, monitor, settings)).is_empty();
        if !is_due {
            return Duty::Stay;
        }
        self.stepped_down = Some(now);
        Duty::StepDown
    }

    /// Whether a campaign that is due in `term` is left to healthier replicas. It never is for long, since this
    /// replica may be the only one that can win.
    pub(crate) fn defers(&mut self, term: u64, fitness: Fitness) -> bool {
        if self.deferred.0 != term {
            self.deferred = (term, 0);
        }
        self.deferred.1 = self.deferred.1.saturating_add(1);
        let has_abdicated = self.abdicated > 0 && term <= self.abdicated + 1;
        (has_abdicated || fitness == Fitness::Sick) && self.deferred.1 <= DEFERRED
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn heir(node: u64, fitness: Fitness, matched: u64) -> Heir {
        Heir {
            node,
            fitness,
            matched: Some(matched),
            is_near: matched >= 100,
        }
    }

    #[test]
    fn a_healthy_heir_that_has_caught_up_comes_first() {
        let chosen =
            |heirs: [Heir; 2]| [0, 1].map(|tries| choose(heirs.into(), ShardId::new(2), tries));
        let fit = heir(2, Fitness::Fit, 100);
        assert_eq!(
            chosen([fit, heir(3, Fitness::Fit, 101)]),
            [Some(2), Some(3)]
        );
        assert_eq!(
            chosen([fit, heir(3, Fitness::Recovering, 101)]),
            [Some(2); 2]
        );
        let behind = heir(3, Fitness::Fit, 5);
        assert_eq!(chosen([heir(2, Fitness::Sick, 100), behind]), [Some(2); 2]);
        assert_eq!(sound(vec![heir(2, Fitness::Sick, 100), behind]), []);
    }

    #[test]
    fn a_sick_replica_campaigns_last() {
        let mut tenure = Tenure::default();
        assert!(!tenure.defers(4, Fitness::Recovering));
        let deferred = [(); 4].map(|()| tenure.defers(5, Fitness::Sick));
        assert_eq!(deferred, [true, true, true, false]);
    }
}
