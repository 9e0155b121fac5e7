//! What this node tells the leader of the control group, and what it learns from the answer.

use std::collections::VecDeque;
use std::time::Duration;

use postino_proto::cluster::v1 as proto;
use postino_proto::cluster::v1::{ReportRequest, ReportResponse};
use postino_proto::{Fault, FaultKind, level_hold};
use postino_store_cluster::{group_out, node_in, node_out};
use postino_store_raft::{Group, GroupStatus, NodeAddress, RaftNode};
use postino_store_state::levels::SHORT_REPORTS;
use postino_types::ShardId;
use tokio_util::sync::CancellationToken;
use tonic::{Request, Status};

use super::Context;
use super::renewal;
use super::service::hear;

/// How long one node may take to answer.
pub(super) const ANSWER: Duration = Duration::from_secs(2);
/// Nodes that are asked before the next report is due.
const TRIES: usize = 6;

/// Reports at every interval, and at once when there is news, until the node stops.
#[postino_boxed::boxed]
pub async fn run(context: Context, node: RaftNode, stop: CancellationToken) {
    let interval = context.config.placement.interval.get();
    // A restart does not wait for an answer.
    let level = context.shards.level(ShardId::CONTROL);
    let allowed = level_hold::ceiling([context.placement.hold_level()], level);
    if level >= allowed.min(context.shards.cluster().levels().highest) {
        context.placement.rise();
    }
    let mut leaders = Leaders::default();
    loop {
        if let Err(status) = tell(&context, &node, &mut leaders).await {
            tracing::debug!(%status, "the placement report was not delivered");
        }
        tokio::select! {
            () = stop.cancelled() => return,
            () = tokio::time::sleep(interval) => {}
            () = context.placement.report_now.notified() => {}
        }
    }
}

/// The last list of leaders that this node was sent.
#[derive(Default)]
struct Leaders {
    digest: u64,
    list: Vec<proto::LeaderOfShard>,
}

async fn tell(context: &Context, node: &RaftNode, leaders: &mut Leaders) -> Result<(), Status> {
    let control = node.group(ShardId::CONTROL);
    let control = control.ok_or_else(|| Status::internal("there is no control group"))?;
    let report = report(context, node, leaders.digest);
    let was_newcomer = report.newcomer;
    let answer = match control.is_leader() {
        true => hear(context, report)?,
        false => tell_leader(context, node, &control, report).await?,
    };
    if is_removed(&answer, node.identity().node.get()) {
        context.shards.cluster().record_removal(node.identity());
    }
    if answer.leaders_digest == 0 || answer.leaders_digest != leaders.digest {
        leaders.digest = answer.leaders_digest;
        leaders.list = answer.leaders;
    }
    // Also if the list is unchanged: a group may have started or been replaced since.
    for leader in &leaders.list {
        let group = node.group(ShardId::new(leader.shard));
        if let (Some(group), Some(leading)) = (group, &leader.node) {
            group.hear(leader.term, node_in(leading.clone()));
        }
    }
    if let Some(count) = answer.shards {
        // Beside the reports, which others wait for.
        postino_task::spawn(super::growth::follow(context.clone(), count));
    }
    if !answer.rise_pending {
        context.placement.rise();
    }
    if answer.clock_ms > 0 {
        postino_clock::agree(answer.clock_ms);
    }
    postino_client::follow_overrides(answer.telemetry);
    if let Some(duties) = answer.duties {
        if was_newcomer && !duties.awaits {
            context.shards.cluster().newcomer().end();
        }
        context.placement.take_on(duties.votes);
    }
    let nodes = answer.nodes.into_iter().map(node_in).collect();
    context.shards.cluster().peers().learn(nodes);
    node.set_nodes(context.shards.cluster().peers().all());
    // Beside the reports, which others wait for.
    if let Some(shard) = answer.left.first() {
        let shard = ShardId::new(*shard);
        postino_task::spawn(renewal::release(context.clone(), node.clone(), shard));
    }
    for group in node.groups().into_iter().filter(Group::wants_rows) {
        let (context, node) = (context.clone(), node.clone());
        postino_task::spawn(
            async move { renewal::begin_anew(&context, &node, group.shard()).await },
        );
    }
    Ok(())
}

/// Whether the leader has a row for node `id`, and yet does not list it. A new node is also unlisted until the
/// leader has read its row, but gets no duties.
fn is_removed(answer: &ReportResponse, id: u64) -> bool {
    let duties = answer.duties.as_ref();
    duties.is_some_and(|it| it.votes.is_empty()) && answer.nodes.iter().all(|node| node.id != id)
}

/// Whether a group has no members, leader, log or fault: the node holds no replica of it.
fn is_blank(status: &GroupStatus) -> bool {
    status.voters.is_empty()
        && status.learners.is_empty()
        && status.leadership.leader.is_none()
        && (status.last_index, status.applied_index) == (0, 0)
        && status.halted.is_none()
}

fn report(context: &Context, node: &RaftNode, leaders_digest: u64) -> ReportRequest {
    let cluster = context.shards.cluster();
    let levels = cluster.levels();
    let all = node.groups();
    let statuses = all.iter().map(Group::status);
    let (blank, held): (Vec<_>, Vec<_>) = statuses.partition(is_blank);
    let with_level = |status: GroupStatus| proto::Group {
        level: cluster.level(status.shard),
        ..group_out(status)
    };
    let mut groups: Vec<proto::Group> = held.into_iter().map(with_level).collect();
    // Any shard's level shows that no older release can lead the control group.
    if groups.iter().all(|group| group.level < SHORT_REPORTS) {
        groups.extend(blank.into_iter().map(with_level));
        groups.sort_unstable_by_key(|group| group.shard);
    }
    let disk = node.db().last_disk();
    ReportRequest {
        cluster_id: node.identity().cluster.to_bytes(),
        node: Some(node_out(node.address())),
        zone: context.config.zone.clone(),
        stopping: context.placement.is_stopping(),
        groups,
        running_shards: all.last().map_or(0, |group| group.shard().get() + 1),
        leaders_digest,
        full: all.iter().any(|group| !group.has_room()),
        disk_size: disk.map_or(0, |disk| disk.size),
        disk_free: disk.map_or(0, |disk| disk.free),
        lowest_level: levels.lowest,
        highest_level: levels.highest,
        hold_level: context.placement.hold_level(),
        settings: context.placement.settings.get().cloned(),
        bodies: Some(cluster.body_storage()),
        certificate: cluster.channels().certificate_expiry(),
        clock_ms: postino_clock::wall_ms(),
        version: env!("CARGO_PKG_VERSION").to_owned(),
        newcomer: cluster.newcomer().is_one(),
        vitals: Some(node.vitals()),
        relay: false,
    }
}

/// Asks who is likely to lead, and then everybody that is known, for a while.
async fn tell_leader(
    context: &Context,
    node: &RaftNode,
    control: &Group,
    report: ReportRequest,
) -> Result<ReportResponse, Status> {
    let mut candidates: VecDeque<String> = candidates(context, node, control).into();
    let mut asked = vec![node.address().endpoint];
    let mut outcome = Status::unavailable("no other node is known");
    // Nodes without a link come last, and the others pass the report on to a leader among them.
    let cut_off = unreachable(node);
    candidates
        .make_contiguous()
        .sort_by_key(|endpoint| cut_off.contains(endpoint));
    let report = ReportRequest {
        relay: !cut_off.is_empty(),
        ..report
    };
    while let Some(endpoint) = candidates.pop_front() {
        if asked.contains(&endpoint) || asked.len() > TRIES {
            continue;
        }
        let mut request = Request::new(report.clone());
        request.set_timeout(ANSWER);
        context.shards.count_control_call();
        let answer = context.placement_at(&endpoint)?.report(request).await;
        asked.push(endpoint);
        outcome = match answer {
            Ok(answer) => return Ok(answer.into_inner()),
            Err(status) => status,
        };
        if let Some(Fault {
            kind: FaultKind::NotLeader,
            leader: Some(leader),
            ..
        }) = Fault::of(&outcome)
        {
            candidates.push_front(leader);
        }
    }
    Err(outcome)
}

/// The endpoints of the nodes that this one cannot connect to.
fn unreachable(node: &RaftNode) -> Vec<String> {
    let ids = node.vitals().unreachable;
    let nodes = node
        .sightings()
        .into_iter()
        .filter(|(id, _)| ids.contains(id));
    nodes.map(|(_, node)| node.endpoint).collect()
}

/// The control group's leader as far as this node knows, its members, and all nodes it heard of.
fn candidates(context: &Context, node: &RaftNode, control: &Group) -> Vec<String> {
    let mut others: Vec<NodeAddress> = context.shards.cluster().peers().all();
    for group in node.groups() {
        let status = group.status();
        others.extend(status.voters);
        others.extend(status.learners);
    }
    // Not always the same one first: it may be down.
    fastrand::shuffle(&mut others);
    let first = control.leader().into_iter();
    first.chain(others).map(|node| node.endpoint).collect()
}

#[cfg(test)]
mod tests {
    use super::{ReportResponse, is_removed, proto};

    #[test]
    fn only_a_recorded_node_that_is_not_listed_was_removed() {
        let mut answer = ReportResponse::default();
        answer.nodes.push(proto::Node {
            id: 1,
            endpoint: "a".into(),
        });
        assert!(!is_removed(&answer, 4));
        answer.duties = Some(proto::Duties::default());
        assert!(is_removed(&answer, 4) && !is_removed(&answer, 1));
    }
}
