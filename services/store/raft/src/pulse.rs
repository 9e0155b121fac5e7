//! The one timer of a node: it sends the beats of all groups, starts their elections, and has sick leaders step down.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt as _;
use postino_types::ShardId;
use tokio::task::unconstrained;

use super::beat::{Beater, Load};
use super::election::{self, Step, Timer};
use super::group::Group;
use super::health::Monitor;
use super::lease::Lease;
use super::network::Beat;
use super::node::RaftNode;
use super::recall::vote_for_nobody;
use super::runtime::{self, sleep_until};
use super::succession::{Duty, Tenure};

/// With at least this many peers, those that follow no shard of this node get only every second beat.
const MANY_PEERS: usize = 5;
/// The longest interval between such beats. The limits of the health monitor allow no more.
const LONGEST_PAUSE: Duration = Duration::from_millis(800);

/// The timers of one replica.
struct Timers {
    /// Tells a replica from the one that it replaced.
    lease: Arc<Lease>,
    election: Timer,
    beater: Beater,
    tenure: Tenure,
}

impl Timers {
    fn new(lease: &Arc<Lease>) -> Self {
        Self {
            lease: Arc::clone(lease),
            election: Timer::new(lease.now(), runtime::random()),
            beater: Beater::default(),
            tenure: Tenure::default(),
        }
    }
}

/// Runs until it is cancelled.
pub(crate) async fn run(node: RaftNode) {
    let mut all: HashMap<ShardId, Timers> = HashMap::new();
    let mut next_beat = runtime::now();
    let interval = node.network().settings().heartbeat;
    let mut is_second = false;
    loop {
        let now = runtime::now();
        let is_beat = now >= next_beat;
        if is_beat {
            next_beat = now + interval;
            is_second = !is_second;
            node.db().age_recent();
        }
        let mut beats = BTreeMap::new();
        let mut wake = next_beat;
        let groups = node.groups();
        if is_beat {
            for (peer, recorded) in node.observe(&groups) {
                beats.insert(peer, Beat::new(&node, peer, &recorded));
            }
        }
        for group in groups {
            let timers = all.entry(group.shard());
            let timers = timers.or_insert_with(|| Timers::new(group.lease()));
            if !Arc::ptr_eq(&timers.lease, group.lease()) {
                *timers = Timers::new(group.lease());
            }
            if is_beat && group.gate().is_due() {
                let group = group.clone();
                runtime::spawn(async move { group.review_gate().await });
            }
            if group.halted().why().is_some() {
                continue;
            }
            if is_beat {
                group.tail().age();
                plan_beat(&node, &group, &mut timers.beater, &mut beats);
                retire(&group, &mut timers.tenure);
            }
            if let Some(wait) = elect(&group, timers) {
                wake = wake.min(now + wait);
            }
        }
        if is_second && halves_beats(beats.len(), interval, &node.wellbeing().monitor) {
            beats.retain(|_, beat| beat.is_needed());
        }
        for beat in beats.into_values() {
            runtime::spawn(beat.send());
        }
        tokio::select! {
            biased;
            () = sleep_until(wake) => {}
            () = node.network().peer_lost() => {}
        }
    }
}

/// Whether the peers that follow no shard of this node get only every second beat.
fn halves_beats(peers: usize, interval: Duration, monitor: &Monitor) -> bool {
    peers >= MANY_PEERS && interval * 2 <= LONGEST_PAUSE && monitor.is_calm()
}

/// Adds a shard that this node leads to the beats for its members.
fn plan_beat(node: &RaftNode, group: &Group, beater: &mut Beater, beats: &mut BTreeMap<u64, Beat>) {
    let load = match group.proposed_bytes() {
        0 => Load::Idle,
        _ => Load::Proposing,
    };
    let Some(plan) = beater.plan(group.raft(), group.lease(), group.settings(), load) else {
        return;
    };
    let me = node.identity().node.get();
    group.spares().rank(me, plan.members.membership());
    if plan.heartbeat {
        // A group whose queue is full must not hold up the others.
        let _ = unconstrained(group.raft().trigger().heartbeat()).now_or_never();
    }
    let others = plan
        .members
        .nodes()
        .filter(|(id, _)| plan.beats && **id != me);
    for (id, member) in others {
        let beat = beats.entry(*id);
        let beat = beat.or_insert_with(|| Beat::new(node, *id, &member.addr));
        beat.add(group.shard(), plan.term, Arc::clone(group.lease()));
    }
}

/// Ends a leadership that this node should not keep.
fn retire(group: &Group, tenure: &mut Tenure) {
    let (shard, raft) = (group.shard(), group.raft());
    match tenure.duty(
        shard,
        raft,
        group.lease(),
        group.monitor(),
        group.settings(),
    ) {
        Duty::Stay => {}
        Duty::StepDown => {
            tracing::info!(%shard, "this node transfers its leadership to a healthier one");
            let group = group.clone();
            runtime::spawn(async move { group.step_down().await });
        }
        Duty::Abdicate(term) => {
            tracing::info!(%shard, term, "a leadership transfer has timed out; an election follows");
            group.resign(term);
            let raft = raft.clone();
            runtime::spawn(async move { vote_for_nobody(&raft, term + 1).await });
        }
    }
}

/// Starts an election if one is due. Returns when to look again.
fn elect(group: &Group, timers: &mut Timers) -> Option<Duration> {
    let (raft, shard) = (group.raft(), group.shard().get());
    match timers.election.step(
        raft,
        group.lease(),
        group.settings(),
        shard,
        runtime::random(),
    ) {
        Step::Rest => None,
        Step::Wait(wait) => Some(wait),
        Step::Campaign(vote, wait) => {
            let fitness = group.monitor().fitness(group.shard(), *raft.node_id());
            if group.may_lead() && !timers.tenure.defers(vote.leader_id.term, fitness) {
                runtime::spawn(election::campaign(raft.clone(), vote));
            }
            Some(wait)
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU32, Ordering};

    use postino_proto::cluster::v1::NodeHealth;
    use postino_proto::raft::v1::Vitals;

    use super::*;
    use crate::health::{Observation, judge};

    const INTERVAL: Duration = Duration::from_millis(400);
    /// The last of six nodes, which dies.
    const VICTIM: u64 = 6;

    fn peers(me: u64) -> impl Iterator<Item = u64> {
        (1..=VICTIM).filter(move |id| *id != me)
    }

    fn observe(me: u64, monitor: &Monitor, is_victim_linked: bool) {
        let link = |id: u64| (id, (format!("n{id}"), id != VICTIM || is_victim_linked));
        monitor.observe(Observation {
            own: Vitals {
                host: format!("store-{me}"),
                ..Vitals::default()
            },
            peers: peers(me).map(link).collect(),
            marks: Vec::new(),
        });
    }

    /// Runs the sparsest schedule: no node leads a shard, and all skip the same beats. Returns how long after
    /// the beat `death` all others take the victim for down.
    fn time_to_notice(death: u32, closes_links: bool) -> Duration {
        let time = Arc::new(AtomicU32::new(0));
        let start = |id: u64| {
            let time = Arc::clone(&time);
            let clock = Arc::new(move || INTERVAL * time.load(Ordering::Relaxed));
            (id, Monitor::new(id, format!("n{id}"), clock))
        };
        let mut nodes: BTreeMap<u64, Monitor> = (1..=VICTIM).map(start).collect();
        for beat in 0..death + 20 {
            time.store(beat, Ordering::Relaxed);
            let is_dead = beat >= death;
            if is_dead {
                nodes.remove(&VICTIM);
            }
            for (me, monitor) in &nodes {
                observe(*me, monitor, !(is_dead && closes_links));
            }
            let mut is_noticed = is_dead;
            // Before the first beat, no node has heard another.
            for monitor in nodes.values().filter(|_| beat > 0) {
                let verdicts = judge(&monitor.sightings());
                for id in nodes.keys() {
                    assert_ne!(verdicts[id].health, NodeHealth::Down, "beat {beat}");
                    assert!(is_dead || verdicts[id].health == NodeHealth::Up);
                    assert!(!monitor.vitals().unreachable.contains(id), "beat {beat}");
                    assert!(!monitor.demoted().contains(id), "beat {beat}");
                }
                is_noticed &= verdicts[&VICTIM].health == NodeHealth::Down;
            }
            if is_noticed {
                return INTERVAL * (beat - death);
            }
            for (me, monitor) in &nodes {
                let is_halved = halves_beats(peers(*me).count(), INTERVAL, monitor);
                assert!(is_dead || is_halved, "beat {beat}");
                if is_halved && beat % 2 == 1 {
                    continue;
                }
                for (id, peer) in nodes.iter().filter(|(id, _)| *id != me) {
                    peer.hear(*me, monitor.vitals());
                    monitor.answered(*id, Duration::ZERO);
                    monitor.hear(*id, peer.vitals());
                }
            }
        }
        Duration::MAX
    }

    #[test]
    fn with_halved_beats_a_dead_node_is_noticed_and_no_live_one_is_suspected() {
        // After a skipped beat, and after one that was sent.
        for death in [20, 21] {
            assert!(time_to_notice(death, true) <= Duration::from_millis(1600));
            assert!(time_to_notice(death, false) <= Duration::from_millis(2800));
        }
    }
}
