//! What the control group has recorded, what is to be recorded, and the picture that rows and
//! reports make together.

use std::collections::{BTreeMap, BTreeSet};

use postino_proto::cluster::v1::{Group, KnownRoles, ShardCount, ShardWeights};
use postino_proto::store::v1::command::Kind;
use postino_proto::store::v1::{NodeState, Record, RecordNodeCommand, RecordReplicasCommand};
use postino_store_cluster::shards::broken;
use postino_store_db::{DbError, Space};
use postino_store_raft::CAUGHT_UP;
use postino_store_state::levels::GROWTH;
use postino_store_state::model::directory::{self, MoveRow, NodeRow, ReplicasRow};
use postino_store_state::model::{Rows, epoch, layout};
use postino_types::{NodeId, ShardId};
use tokio::time::Instant;
use tonic::Status;

use super::Context;
use super::picture::{Node, Picture, Replica, Shard, Standing};
use super::replicas::target;
use super::reports::Heard;

/// The node that made the cluster, which never asked for its id.
const FIRST_NODE: NodeId = NodeId::new(1);

/// The rows of placement.
#[derive(Debug, Clone, Default)]
pub(super) struct Facts {
    pub(super) nodes: BTreeMap<NodeId, NodeRow>,
    pub(super) replicas: BTreeMap<ShardId, ReplicasRow>,
    pub(super) moves: BTreeMap<ShardId, MoveRow>,
    /// The shard count and its version, once shards were added.
    pub(super) count: Option<(ShardCount, u64)>,
    /// The weights and their version.
    pub(super) weights: (ShardWeights, u64),
    /// The roles that have had a process, and the record's version.
    pub(super) roles: (KnownRoles, u64),
    /// The records of the telemetry overrides; `None` until the rows were read.
    pub(super) telemetry: Option<Vec<Record>>,
    /// The epoch of the last restore; 0: none.
    pub(super) epoch: u64,
    /// Nodes that have been down for longer than `balancer.rebuild_after`. Not recorded.
    pub(super) lost: BTreeSet<NodeId>,
}

impl Facts {
    /// What this node has of the control group. The leader has nearly everything.
    pub(super) async fn look(context: &Context) -> Result<Self, Status> {
        let look = |snapshot: &postino_store_db::Snapshot<'_>, space| {
            Self::read(snapshot, space).map_err(broken)
        };
        let mut facts = context.shards.look(ShardId::CONTROL, look).await?;
        if !context.placement.balancer().enabled {
            facts.weights.0.shards.clear();
        }
        facts.lost = context.placement.lost();
        Ok(facts)
    }

    fn read(rows: &impl Rows, space: Space) -> Result<Self, DbError> {
        let nodes = directory::all_nodes(rows, space)?.into_iter();
        let replicas = directory::all_replicas(rows, space)?.into_iter();
        let moves = directory::all_moves(rows, space)?.into_iter();
        Ok(Self {
            nodes: nodes.map(|(id, row)| (NodeId::new(id), row)).collect(),
            replicas: replicas.map(|(id, row)| (ShardId::new(id), row)).collect(),
            moves: moves.map(|(id, row)| (ShardId::new(id), row)).collect(),
            count: layout::find(rows, space, layout::SHARDS)?,
            weights: layout::find(rows, space, layout::WEIGHTS)?.unwrap_or_default(),
            roles: layout::find(rows, space, layout::ROLES)?.unwrap_or_default(),
            telemetry: Some(super::telemetry::read(rows, space)?),
            epoch: epoch::of(rows, space)?,
            lost: BTreeSet::new(),
        })
    }

    pub(super) fn state(&self, node: NodeId) -> NodeState {
        let row = self.nodes.get(&node);
        row.map_or(NodeState::Unspecified, NodeRow::standing)
    }

    /// How many nodes are active, whether they are up or not.
    pub(super) fn active(&self) -> usize {
        let states = self.nodes.values().map(NodeRow::standing);
        states.filter(|state| *state == NodeState::Active).count()
    }

    /// Whether the live nodes have reported since `acted`, and all nodes live or have had the time to report.
    pub(super) fn are_seen(&self, heard: &Heard, acted: Instant, has_waited: bool) -> bool {
        let is_expected =
            |node: &&NodeId| matches!(self.state(**node), NodeState::Active | NodeState::Draining);
        let mut expected = self.nodes.keys().filter(is_expected);
        heard.all_since(acted) && (has_waited || expected.all(|node| heard.is_alive(*node)))
    }

    /// What the reports say and the rows do not.
    pub(super) fn news(&self, heard: &Heard) -> Vec<Kind> {
        let mut news = Vec::new();
        for (id, report) in &heard.nodes {
            let Some(node) = &report.node else { continue };
            let row = match self.nodes.get(id) {
                Some(row) => Some(row),
                None if *id == FIRST_NODE => None,
                // Whoever has an id has a row.
                None => continue,
            };
            let known = row.is_some_and(|row| {
                let joined = row.standing() != NodeState::Joining;
                joined && row.endpoint == node.endpoint && row.zone == report.zone
            });
            let removed = self.state(*id) == NodeState::Removed;
            if known || removed || !heard.is_alive(*id) {
                continue;
            }
            let state = match self.state(*id) {
                NodeState::Joining => NodeState::Active,
                _ => NodeState::Unspecified,
            };
            news.push(Kind::RecordNode(RecordNodeCommand {
                node: id.get(),
                endpoint: node.endpoint.clone(),
                zone: Some(report.zone.clone()),
                state: state.into(),
                replaced_by: row.map_or(0, |row| row.replaced_by),
            }));
        }
        for shard in heard.shards() {
            let members = heard.leader(shard).and_then(|(_, group)| members(group));
            let recorded = self.recorded_index(shard);
            // An added shard begins with all of its members, at index 0.
            let is_new = !self.replicas.contains_key(&shard);
            let members = members
                .filter(|it| it.membership_index > recorded || is_new && it.voters.len() > 1);
            news.extend(members.map(Kind::RecordReplicas));
        }
        news
    }

    /// What becomes of nodes to whose address another one came. One that is silent while the other lives
    /// has lost its disk: it is drained, and removed once it holds nothing. One that is heard again goes
    /// on, as when its disk was not mounted for a while.
    pub(super) fn superseded(&self, heard: &Heard) -> Vec<Kind> {
        let mut news = Vec::new();
        for (old, row) in &self.nodes {
            let new = NodeId::new(row.replaced_by);
            let Some(other) = self.nodes.get(&new).filter(|_| row.is_replaceable()) else {
                continue;
            };
            let (state, others) = (row.standing(), other.standing());
            match (heard.is_alive(*old), heard.is_alive(new)) {
                // Two cannot live at one address: the last words of the old one may be as new as that.
                (true, true) if row.endpoint == other.endpoint => {}
                // So they may be while the new one has said nothing yet.
                (true, false) if others == NodeState::Joining && state != NodeState::Draining => {}
                (true, lives) => {
                    news.push(record(*old, NodeState::Active, 0));
                    if !lives {
                        news.extend(self.give_way(new, *old, &row.endpoint));
                    }
                }
                (false, true) if others == NodeState::Active => match state {
                    NodeState::Draining if self.is_needed(*old, heard) => {}
                    NodeState::Draining => news.push(record(*old, NodeState::Removed, 0)),
                    _ => news.push(record(*old, NodeState::Draining, new.get())),
                },
                (false, _) => {}
            }
        }
        news
    }

    /// The node that came to an address, and others that it took the place of there, are replaced
    /// themselves, by the one that is `back`.
    fn give_way(&self, came: NodeId, back: NodeId, endpoint: &str) -> impl Iterator<Item = Kind> {
        let gone = self.nodes.iter().filter(move |(id, row)| {
            let was_there = **id == came || row.replaced_by == came.get();
            was_there && **id != back && row.endpoint == endpoint && row.is_replaceable()
        });
        gone.map(move |(id, row)| record(*id, row.standing(), back.get()))
    }

    /// Shards in which a node has a vote, as was recorded.
    pub(super) fn votes(&self, node: NodeId) -> impl Iterator<Item = ShardId> {
        let replicas = self.replicas.iter();
        let votes = replicas.filter(move |(_, row)| row.voters.contains(&node.get()));
        votes.map(|(shard, _)| *shard)
    }

    /// Whether shards lack replicas, which may come to a node that has just joined; or whether that is not
    /// known yet. `wanted` is how many they get without being asked for. What only spreads the load does
    /// not count: the shards do without it.
    pub(super) fn awaits(&self, node: NodeId, wanted: usize, heard: &Heard) -> bool {
        match self.state(node) {
            NodeState::Unspecified | NodeState::Joining => return true,
            NodeState::Draining | NodeState::Removed => return false,
            NodeState::Active => {}
        }
        let endpoint = |id: NodeId| self.nodes.get(&id).map(|row| &row.endpoint);
        let is_gone = |other: NodeId| {
            // Two cannot live at one address, however late the last words of the other were.
            let was_here = other != node && endpoint(other) == endpoint(node);
            was_here || (self.state(other) == NodeState::Draining && !heard.is_alive(other))
        };
        let picture = self.picture(heard);
        let least = target(wanted, picture.active());
        let mut shards = picture.shards.values();
        shards.any(|shard| {
            let is_known = shard.leader.is_some();
            !is_known || shard.voters().count() < least || shard.voters().any(is_gone)
        })
    }

    /// Whether a node holds a replica, or may: of shards without a leader nothing is known.
    fn is_needed(&self, node: NodeId, heard: &Heard) -> bool {
        let picture = self.picture(heard);
        let mut shards = picture.shards.values();
        let held = |shard: &Shard| shard.leader.is_none() || shard.replicas.contains_key(&node);
        shards.any(held)
            || self.replicas.values().any(|row| row.has(node.get()))
            || self.moves.values().any(|row| row.concerns(node.get()))
    }

    /// Shards of which a node has rows, as it reported, though it is no member, and none of whose
    /// replicas goes there.
    pub(super) fn left(&self, node: NodeId, heard: &Heard) -> Vec<ShardId> {
        let has_left = |shard: &ShardId| {
            let member = self.replicas.get(shard);
            let moving = self.moves.get(shard);
            member.is_some_and(|row| !row.has(node.get()))
                && moving.is_none_or(|row| !row.concerns(node.get()))
        };
        let groups = heard.nodes.get(&node).into_iter().flat_map(|it| &it.groups);
        let held = groups.filter(|own| own.last_index > 0 || own.voters.len() > 1);
        let shards = held.map(|own| ShardId::new(own.shard));
        shards.filter(has_left).collect()
    }

    fn recorded_index(&self, shard: ShardId) -> u64 {
        let row = self.replicas.get(&shard);
        row.map_or(0, |row| row.membership_index)
    }

    /// The cluster, for the planner.
    pub(super) fn picture(&self, heard: &Heard) -> Picture {
        let nodes = self.nodes.iter().filter_map(|(id, row)| {
            let standing = match row.standing() {
                NodeState::Joining => Standing::Joining,
                NodeState::Draining if row.replaced_by != 0 => Standing::Replaced,
                NodeState::Draining => Standing::Draining,
                NodeState::Removed => return None,
                _ if self.lost.contains(id) && !heard.is_alive(*id) => Standing::Lost,
                NodeState::Active | NodeState::Unspecified => Standing::Active,
            };
            let stopping = heard.nodes.get(id).is_some_and(|report| report.stopping);
            let node = Node {
                zone: row.zone.clone(),
                standing,
                alive: heard.is_alive(*id) && !stopping,
                full: heard.nodes.get(id).is_some_and(|report| report.full),
                sick: heard.demoted.contains(id),
            };
            Some((*id, node))
        });
        let shards = heard.shards().into_iter();
        let weights = self.weights.0.shards.iter();
        let weights = weights.map(|it| (ShardId::new(it.shard), it.weight as usize));
        let control = heard.leader(ShardId::CONTROL);
        Picture {
            is_upgrading: control.is_some_and(|(_, group)| group.level < GROWTH),
            weights: weights.collect(),
            nodes: nodes.collect(),
            shards: shards.map(|id| (id, self.shard(id, heard))).collect(),
        }
    }

    fn shard(&self, id: ShardId, heard: &Heard) -> Shard {
        let Some((leader, group)) = heard.leader(id) else {
            return Shard {
                next_homes: Some(self.next_homes(id, None)),
                ..Shard::default()
            };
        };
        let matched: BTreeMap<u64, u64> = group
            .progress
            .iter()
            .map(|progress| (progress.node, progress.matched))
            .collect();
        let halted = |node: u64| {
            let own = heard.of(NodeId::new(node), id);
            own.is_some_and(|own| !own.halted.is_empty())
        };
        let caught_up = |node: u64| {
            let matched = matched.get(&node).copied().unwrap_or(0);
            let near = node == leader.get() || matched + CAUGHT_UP >= group.last_index;
            near && !halted(node) && !heard.demoted.contains(&NodeId::new(node))
        };
        let member = |node: &postino_proto::cluster::v1::Node, voter| {
            let replica = Replica {
                voter,
                caught_up: caught_up(node.id),
            };
            (NodeId::new(node.id), replica)
        };
        let voters = group.voters.iter().map(|node| member(node, true));
        let learners = group.learners.iter().map(|node| member(node, false));
        // A report that is older than the last move tells of what was.
        let changing = group.changing
            || self.moves.contains_key(&id)
            || group.membership_index < self.recorded_index(id);
        Shard {
            leader: Some(leader),
            replicas: voters.chain(learners).collect(),
            changing,
            next_homes: changing.then(|| self.next_homes(id, Some(group))),
        }
    }

    /// The nodes that a shard is on once its move is over: by what its leader told, unless that is older
    /// than what is recorded. Many moves may begin and end between two reports.
    fn next_homes(&self, id: ShardId, told: Option<&Group>) -> BTreeSet<NodeId> {
        let told = told.filter(|group| group.membership_index >= self.recorded_index(id));
        let mut homes: BTreeSet<u64> = match (told, self.replicas.get(&id)) {
            (Some(group), _) => {
                let members = group.voters.iter().chain(&group.learners);
                members.map(|node| node.id).collect()
            }
            (None, Some(row)) => row.voters.iter().chain(&row.learners).copied().collect(),
            (None, None) => BTreeSet::new(),
        };
        if let Some(row) = self.moves.get(&id) {
            homes.remove(&row.from);
            homes.extend((row.to != 0).then_some(row.to));
        }
        homes.into_iter().map(NodeId::new).collect()
    }
}

/// The members of a shard, to be recorded; `None` while they change. Another leader may not have the last
/// change: what it says of the members would look older than that for ever, and nothing would move there.
pub(super) fn members(group: &Group) -> Option<RecordReplicasCommand> {
    let ids =
        |nodes: &[postino_proto::cluster::v1::Node]| nodes.iter().map(|node| node.id).collect();
    (!group.changing).then(|| RecordReplicasCommand {
        shard: group.shard,
        membership_index: group.membership_index,
        voters: ids(&group.voters),
        learners: ids(&group.learners),
    })
}

/// That a node is in a state, and which other node is why; 0: none.
pub(super) fn record(node: NodeId, state: NodeState, replaced_by: u64) -> Kind {
    Kind::RecordNode(RecordNodeCommand {
        node: node.get(),
        state: state.into(),
        replaced_by,
        ..RecordNodeCommand::default()
    })
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use postino_proto::cluster::v1::{Node, ReportRequest};
    use tokio::time::Instant;

    use super::super::plan::{Limits, plan};
    use super::super::reports::Reports;
    use super::*;

    fn facts<const N: usize>(rows: [(u64, NodeState, u64); N]) -> Facts {
        let row = |(id, state, replaced_by): (u64, NodeState, u64)| {
            let row = NodeRow {
                state: state.into(),
                replaced_by,
                ..NodeRow::default()
            };
            (NodeId::new(id), row)
        };
        Facts {
            nodes: rows.map(row).into(),
            ..Facts::default()
        }
    }

    /// What is recorded of replaced nodes while these live.
    fn superseded(facts: &Facts, alive: &[u64]) -> Vec<(u64, NodeState, u64)> {
        let kinds = facts.superseded(&Heard::of_living(alive)).into_iter();
        kinds
            .map(|kind| match kind {
                Kind::RecordNode(command) => (command.node, command.state(), command.replaced_by),
                kind => panic!("{kind:?}"),
            })
            .collect()
    }

    #[test]
    fn who_was_there_before_is_drained_and_then_removed() {
        use NodeState::{Active, Draining, Joining, Removed};
        // Node 3 may never have got so far.
        let lost = |two, three| facts([(1, Active, 0), (2, two, 4), (3, three, 4), (4, Active, 0)]);
        let both = lost(Active, Joining);
        assert_eq!(
            superseded(&both, &[1, 4]),
            [(2, Draining, 4), (3, Draining, 4)]
        );
        // Not before the new one is there, nor while the old one may be.
        assert_eq!(superseded(&both, &[1]), []);
        assert_eq!(superseded(&both, &[1, 2, 4]), [(3, Draining, 4)]);
        let mut empty = lost(Draining, Removed);
        assert_eq!(superseded(&empty, &[1, 4]), [(2, Removed, 0)]);
        let replicas = ReplicasRow {
            voters: vec![1, 2, 4],
            ..ReplicasRow::default()
        };
        empty.replicas.insert(ShardId::new(1), replicas);
        assert_eq!(superseded(&empty, &[1, 4]), []);
        // Who goes by command is removed by command.
        let asked = facts([(1, Active, 0), (2, Draining, 0), (4, Active, 0)]);
        assert_eq!(superseded(&asked, &[1, 4]), []);
    }

    #[test]
    fn who_comes_back_is_replaced_no_longer() {
        use NodeState::{Active, Draining, Joining};
        // The disk of node 2 was not mounted: it came as node 3, and once more as node 4.
        let back = facts([
            (1, Active, 0),
            (2, Draining, 4),
            (3, Active, 4),
            (4, Active, 0),
        ]);
        let swapped = [(2, Active, 0), (3, Active, 2), (4, Active, 2)];
        assert_eq!(superseded(&back, &[1, 2]), swapped);
        let ghosts = facts([
            (1, Active, 0),
            (2, Active, 0),
            (3, Active, 2),
            (4, Active, 2),
        ]);
        let gone = [(3, Draining, 2), (4, Draining, 2)];
        assert_eq!(superseded(&ghosts, &[1, 2]), gone);
        // Silent once more, it is not replaced by whoever is not there.
        assert_eq!(superseded(&ghosts, &[1]), []);

        // Right after the loss the old one seems to live, and the new one has not reported.
        let now = facts([(1, Active, 0), (2, Active, 3), (3, Joining, 0)]);
        assert_eq!(superseded(&now, &[1, 2]), []);

        // Back at another address: both stay.
        let mut moved = facts([(1, Active, 0), (2, Draining, 3), (3, Active, 0)]);
        moved.nodes.get_mut(&NodeId::new(2)).unwrap().endpoint = "http://b:1".to_owned();
        assert_eq!(superseded(&moved, &[1, 2, 3]), [(2, Active, 0)]);
    }

    /// A report of a node, which leads this shard with these voters.
    fn report(id: u64, shard: u32, voters: &[u64]) -> ReportRequest {
        let node = |id: u64| Node {
            id,
            ..Node::default()
        };
        ReportRequest {
            node: Some(node(id)),
            groups: vec![Group {
                shard,
                leader: Some(node(id)),
                voters: voters.iter().map(|id| node(*id)).collect(),
                ..Group::default()
            }],
            ..ReportRequest::default()
        }
    }

    /// Whether node 4 has to wait, where nodes 1 and 2 lead a shard each with these voters.
    fn awaits(facts: &Facts, wanted: usize, voters: [&[u64]; 2]) -> bool {
        let (reports, now) = (Reports::default(), Instant::now());
        reports.take(report(1, 0, voters[0]), now);
        reports.take(report(2, 1, voters[1]), now);
        let heard = reports.heard(now, Duration::from_secs(5));
        facts.awaits(NodeId::new(4), wanted, &heard)
    }

    #[test]
    fn a_newcomer_waits_for_what_shards_lack() {
        use NodeState::{Active, Draining, Joining};
        let with = |three, four| {
            let mut facts = facts([(1, Active, 0), (2, Active, 0), (3, three, 0), (4, four, 0)]);
            for (id, row) in &mut facts.nodes {
                row.endpoint = format!("http://n{id}:1");
            }
            facts
        };
        let all: &[u64] = &[1, 2, 3];
        // A fourth node gets something only to spread the load, though node 3 is away.
        let spare = with(Active, Active);
        assert!(!awaits(&spare, 3, [all, all]));
        // It is not known what it gets before it has reported.
        assert!(awaits(&with(Active, Joining), 3, [all, all]));
        // Too few replicas, where they come by themselves.
        assert!(awaits(&spare, 3, [all, &[2]]));
        assert!(!awaits(&spare, 1, [all, &[2]]));
        // Node 3 will not come back: it is drained, or node 4 is in its place, which takes no silence.
        assert!(awaits(&with(Draining, Active), 3, [all, all]));
        let mut lost = with(Active, Active);
        lost.nodes.get_mut(&NodeId::new(3)).unwrap().endpoint = "http://n4:1".to_owned();
        assert!(awaits(&lost, 3, [all, all]));
        assert!(!awaits(&lost, 3, [&[1, 2, 4], &[1, 2, 4]]));
        // One that goes gets nothing.
        assert!(!awaits(&with(Active, Draining), 3, [all, &[2]]));
        // A shard whose leader is not known.
        let (reports, now) = (Reports::default(), Instant::now());
        let follower = ReportRequest {
            node: report(4, 0, &[]).node,
            ..report(1, 0, all)
        };
        reports.take(follower, now);
        let heard = reports.heard(now, Duration::from_secs(5));
        assert!(spare.awaits(NodeId::new(4), 3, &heard));
    }

    #[test]
    fn a_change_of_members_that_may_still_be_undone_is_not_recorded() {
        let recorded = |changing| {
            let group = Group {
                membership_index: 7,
                changing,
                ..Group::default()
            };
            members(&group).map(|members| members.membership_index)
        };
        assert_eq!((recorded(true), recorded(false)), (None, Some(7)));
    }

    /// Every node reports the shards that it leads: those of which it is the first member.
    fn all_report(facts: &Facts, reports: &Reports, now: Instant) {
        for id in facts.nodes.keys().map(|node| node.get()) {
            let rows = facts.replicas.iter();
            let led = rows.filter(|(_, row)| row.voters.first() == Some(&id));
            let groups = led.flat_map(|(shard, row)| {
                let groups = report(id, shard.get(), &row.voters).groups.into_iter();
                groups.map(move |group| Group {
                    membership_index: row.membership_index,
                    ..group
                })
            });
            let told = ReportRequest {
                groups: groups.collect(),
                ..report(id, 0, &[])
            };
            reports.take(told, now);
        }
    }

    /// Ends the moves that are under way. Returns how many there were.
    fn end_moves(facts: &mut Facts) -> usize {
        let moves = std::mem::take(&mut facts.moves);
        for (shard, row) in &moves {
            let members = facts.replicas.get_mut(shard).unwrap();
            members.voters.retain(|node| *node != row.from);
            members.voters.push(row.to);
            members.membership_index += 1;
        }
        moves.len()
    }

    #[test]
    fn moves_come_to_rest_though_reports_lag_behind_them() {
        use NodeState::Active;
        let mut facts = facts([
            (1, Active, 0),
            (2, Active, 0),
            (3, Active, 0),
            (4, Active, 0),
        ]);
        let members = ReplicasRow {
            membership_index: 1,
            voters: vec![1, 2, 3],
            ..ReplicasRow::default()
        };
        let shards = (0..17).map(ShardId::new);
        facts.replicas = shards.map(|shard| (shard, members.clone())).collect();
        let limits = Limits {
            replicas: 3,
            extra_control: 0,
            moves: 3,
            per_node: usize::MAX,
            leads: 0,
        };
        let (reports, now) = (Reports::default(), Instant::now());
        let mut moved = 0;
        for round in 0..40 {
            if round % 4 == 0 {
                all_report(&facts, &reports, now);
            }
            // Planned while the moves of the last round are under way.
            let picture = facts.picture(&reports.heard(now, Duration::from_secs(5)));
            let next = plan(&picture, &limits).moves.into_iter();
            moved += end_moves(&mut facts);
            let begun = next.map(|planned| {
                let row = MoveRow {
                    from: planned.from.map_or(0, NodeId::get),
                    to: planned.to.map_or(0, NodeId::get),
                    ..MoveRow::default()
                };
                (planned.shard, row)
            });
            facts.moves = begun.collect();
        }
        // Of 51 replicas the new node gets 12, and none moves twice.
        assert_eq!((moved, facts.moves.len()), (12, 0));
        assert_eq!(facts.votes(NodeId::new(4)).count(), 12);
    }
}
