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
        if is_second
            && beats.len() >= MANY_PEERS
            && interval * 2 <= LONGEST_PAUSE
            && node.wellbeing().monitor.is_calm()
        {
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
