//! What operators see: nodes, shards, moves, from rows and reports.

use std::collections::BTreeMap;

use postino_clock::{ahead_ms, now_ms};
use postino_proto::cluster::v1::{
    Group, MoveOverview, NodeOverview, Overview, Progress, ReplicaOverview, RoleOverview,
    ShardOverview,
};
use postino_proto::store::v1::NodeState;
use postino_store_db::identity::Identity;
use postino_store_raft::Sighting;
use postino_types::{NodeId, ShardId};
use tokio::time::Instant;

use super::facts::Facts;
use super::reports::Heard;
use super::verdicts::{sightings, verdicts};

/// Everything at once, as this node tells it. Removed nodes are left out.
pub(super) fn overview(
    told_by: &Identity,
    facts: &Facts,
    heard: &Heard,
    roles: Vec<RoleOverview>,
) -> Overview {
    let sightings = sightings(facts, heard, Instant::now());
    let verdicts = verdicts(&sightings, heard);
    let shards: Vec<ShardOverview> = heard
        .shards()
        .into_iter()
        .map(|shard| shard_overview(shard, heard, &sightings))
        .collect();
    let nodes = facts.nodes.iter();
    let nodes = nodes.filter(|(_, row)| row.standing() != NodeState::Removed);
    let nodes = nodes.map(|(id, row)| {
        let report = heard.nodes.get(id);
        let told = report.and_then(|report| report.node.as_ref());
        let count = |of: &dyn Fn(&ShardOverview) -> bool| {
            let count = shards.iter().filter(|shard| of(shard)).count();
            u32::try_from(count).unwrap_or(u32::MAX)
        };
        let holds = |shard: &ShardOverview| {
            let mut replicas = shard.replicas.iter();
            replicas.any(|replica| replica.node == id.get())
        };
        let verdict = verdicts.get(&id.get());
        let clock_ms = heard.clock_of(*id, Instant::now());
        NodeOverview {
            clock_ahead_ms: clock_ms.map_or(0, |ms| ahead_ms(ms, now_ms())),
            node: id.get(),
            endpoint: told.map_or_else(|| row.endpoint.clone(), |node| node.endpoint.clone()),
            zone: row.zone.clone(),
            state: row.standing().into(),
            alive: heard.is_alive(*id),
            stopping: report.is_some_and(|report| report.stopping),
            leads: count(&|shard| shard.leader == id.get()),
            replicas: count(&holds),
            full: report.is_some_and(|report| report.full),
            disk_size: report.map_or(0, |report| report.disk_size),
            disk_free: report.map_or(0, |report| report.disk_free),
            lowest_level: report.map_or(0, |report| report.lowest_level),
            highest_level: report.map_or(0, |report| report.highest_level),
            hold_level: report.map_or(0, |report| report.hold_level),
            bodies: report.and_then(|report| report.bodies),
            certificate: report.and_then(|report| report.certificate),
            version: report.map_or_else(String::new, |report| report.version.clone()),
            health: verdict.map_or(0, |verdict| verdict.health.into()),
            cause: verdict.map_or_else(String::new, |verdict| verdict.cause.clone()),
            name: verdict.map_or_else(String::new, |verdict| verdict.name.clone()),
        }
    });
    let nodes = nodes.collect();
    let moves = facts.moves.iter().map(|(shard, row)| {
        let group = heard.leader(*shard).map(|(_, group)| group);
        MoveOverview {
            shard: shard.get(),
            from: row.from,
            to: row.to,
            cause: row.cause,
            started_ms: row.started_ms,
            matched: group.map_or(0, |group| progress(group, row.to).matched),
            snapshot_bytes: group.map_or(0, |group| progress(group, row.to).snapshot_bytes),
            last_index: group.map_or(0, |group| group.last_index),
            r#move: row.id,
        }
    });
    Overview {
        told_by: told_by.node.get(),
        roles,
        probe: None,
        stranded: None,
        telemetry: super::telemetry::in_force(facts),
        setting_differences: Vec::new(),
        certificates: Vec::new(),
        nodes,
        moves: moves.collect(),
        shards,
        shard_count: facts
            .count
            .as_ref()
            .map_or(told_by.shard_count, |(count, _)| count.ready),
    }
}

fn shard_overview(shard: ShardId, heard: &Heard, nodes: &BTreeMap<u64, Sighting>) -> ShardOverview {
    let Some((leader, group)) = heard.leader(shard) else {
        return ShardOverview {
            shard: shard.get(),
            ..ShardOverview::default()
        };
    };
    let is_stalled = |node: u64| {
        let witnesses = [node, leader.get()]
            .into_iter()
            .filter_map(|id| nodes.get(&id));
        let mut stalls = witnesses
            .filter(|it| it.silent.is_some())
            .flat_map(|it| &it.vitals.stalls);
        stalls.any(|stall| (stall.node, stall.shard) == (node, shard.get()))
    };
    let replica = |node: u64, voter: bool| {
        let told = heard.of(NodeId::new(node), shard);
        let progress = progress(group, node);
        let known = match node == leader.get() {
            true => group.last_index,
            false => progress.matched,
        };
        ReplicaOverview {
            node,
            voter,
            applied_index: told.map_or(0, |told| told.applied_index),
            lag: group.last_index.saturating_sub(known),
            halted: told.map_or_else(String::new, |told| told.halted.clone()),
            snapshot_bytes: progress.snapshot_bytes,
            stalled: is_stalled(node),
        }
    };
    let voters = group.voters.iter().map(|node| replica(node.id, true));
    let learners = group.learners.iter().map(|node| replica(node.id, false));
    ShardOverview {
        shard: shard.get(),
        term: group.term,
        leader: leader.get(),
        last_index: group.last_index,
        replicas: voters.chain(learners).collect(),
        changing: group.changing,
        level: group.level,
    }
}

/// How far a member has come, as the leader of its shard says.
pub(super) fn progress(group: &Group, node: u64) -> Progress {
    let mut all = group.progress.iter();
    all.find(|progress| progress.node == node)
        .copied()
        .unwrap_or_default()
}
