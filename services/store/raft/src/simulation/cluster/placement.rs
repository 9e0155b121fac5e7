//! Placement: each node reports to the leader of the control group, where the real planner spreads leadership.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures::future::join_all;
use postino_proto::cluster::v1 as proto;
use postino_store_placement::LeadPlanner;
use postino_types::{NodeId, ShardId};

use super::connection::ask;
use super::scene::scene;
use crate::runtime::{now, sleep, timeout};
use crate::{GroupStatus, NodeAddress, RaftNode};

const INTERVAL: Duration = Duration::from_secs(1);

/// The planner of each node that takes itself for the leader of the control group.
#[derive(Default)]
pub(super) struct Conductors {
    planners: Mutex<BTreeMap<u64, LeadPlanner>>,
    /// How many transfers were planned.
    pub(super) transfers: AtomicU64,
}

impl Conductors {
    pub(super) fn forget(&self, node: u64) {
        self.planners.lock().unwrap().remove(&node);
    }

    fn with<T>(&self, node: u64, act: impl FnOnce(&mut LeadPlanner) -> T) -> Option<T> {
        self.planners.lock().unwrap().get_mut(&node).map(act)
    }

    /// Sends the reports of a node, through another one if it has no link to the leader.
    pub(super) async fn report_on(self: Arc<Self>, node: RaftNode) {
        let (scene, me) = (scene(), node.identity().node.get());
        let control = node.group(ShardId::CONTROL).unwrap();
        loop {
            sleep(INTERVAL).await;
            let Some(leader) = control.leader().map(|it| it.id.get()) else {
                continue;
            };
            let report = proto::ReportRequest {
                node: Some(node_out(node.address())),
                groups: node
                    .groups()
                    .iter()
                    .map(|it| group_out(it.status()))
                    .collect(),
                ..proto::ReportRequest::default()
            };
            let is_relay =
                |relay| scene.look(|it| it.reaches(me, relay) && it.reaches(relay, leader));
            if let Some(relay) = (1..=scene.nodes).find(|relay| is_relay(*relay)) {
                scene.travel(me, relay).await;
                self.with(leader, |planner| planner.hear(report, now()));
            }
        }
    }

    /// Plans whenever the node leads the control group.
    pub(super) async fn conduct_on(self: Arc<Self>, node: RaftNode) {
        let mut leadership = node.group(ShardId::CONTROL).unwrap().leadership();
        while leadership.wait_for(|it| it.is_leader).await.is_ok() {
            tokio::select! {
                biased;
                () = async { drop(leadership.wait_for(|it| !it.is_leader).await) } => {}
                () = self.conduct(&node) => {}
            }
            self.forget(node.identity().node.get());
        }
    }

    async fn conduct(&self, node: &RaftNode) {
        let me = node.identity().node.get();
        let control = node.group(ShardId::CONTROL).unwrap();
        while control.read_barrier().await.is_err() {
            sleep(INTERVAL / 10).await;
        }
        let planner = LeadPlanner::new((1..=scene().nodes).map(NodeId::new), now());
        self.planners.lock().unwrap().insert(me, planner);
        loop {
            let planned = self.with(me, |planner| planner.plan(node.demoted(), now()));
            let transfers = planned.unwrap().into_iter().map(|(shard, from, to)| {
                self.transfers.fetch_add(1, Ordering::Relaxed);
                let give = move |leader: RaftNode| async move {
                    let group = leader.group(shard).unwrap();
                    group.give_lead(to, LeadPlanner::TRANSFER / 2).await
                };
                timeout(LeadPlanner::TRANSFER, ask(me, from.get(), give))
            });
            join_all(transfers).await;
            sleep(self.with(me, |planner| planner.asked(now())).unwrap()).await;
        }
    }
}

fn node_out(node: NodeAddress) -> proto::Node {
    proto::Node {
        id: node.id.get(),
        endpoint: node.endpoint,
    }
}

/// The product's own conversion takes the types of the library build; see `simulation::bridge`.
fn group_out(status: GroupStatus) -> proto::Group {
    let progress = status.progress.iter().map(|member| proto::Progress {
        node: member.node.get(),
        matched: member.matched,
        snapshot_bytes: member.snapshot_bytes,
    });
    proto::Group {
        shard: status.shard.get(),
        term: status.leadership.term,
        leader: status.leadership.leader.map(node_out),
        voters: status.voters.into_iter().map(node_out).collect(),
        last_index: status.last_index,
        applied_index: status.applied_index,
        halted: status.halted.unwrap_or_default(),
        progress: progress.collect(),
        membership_index: status.membership_index,
        changing: status.changing,
        ..proto::Group::default()
    }
}
