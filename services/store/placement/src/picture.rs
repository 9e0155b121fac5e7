//! The cluster as the planner sees it.

use std::collections::{BTreeMap, BTreeSet};

use postino_proto::store::v1::MoveCause;
use postino_types::{NodeId, ShardId};

/// Nodes, and the shards on them.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct Picture {
    pub nodes: BTreeMap<NodeId, Node>,
    pub shards: BTreeMap<ShardId, Shard>,
    /// The shards whose replicas count more than once.
    pub weights: BTreeMap<ShardId, usize>,
    /// Shard 0 may still be led by a release that takes its extra replicas for surplus.
    pub is_upgrading: bool,
}

/// A node that is not removed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Node {
    pub(crate) zone: String,
    pub standing: Standing,
    /// It reports, and is not about to stop.
    pub(crate) alive: bool,
    /// Its disk has no room for anything new.
    pub(crate) full: bool,
    /// It is not healthy, or was not lately.
    pub(crate) sick: bool,
}

/// What a node is there for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Standing {
    /// It takes replicas and leads.
    Active,
    /// It has none and gets none yet.
    Joining,
    /// Its replicas move away, by command: what the others do without needs no new home.
    Draining,
    /// Its replicas move away, since another node came in its place. None is given up for that.
    Replaced,
    /// It has been down for too long. Its replicas are rebuilt where there is a node for them.
    Lost,
}

/// A shard, as its leader told.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct Shard {
    /// `None`: not known; then nothing about the shard is certain.
    pub leader: Option<NodeId>,
    pub replicas: BTreeMap<NodeId, Replica>,
    /// Its members are changing, or about to.
    pub(crate) changing: bool,
    /// The nodes that it is on after that; `None`: those that it is on now.
    pub(crate) next_homes: Option<BTreeSet<NodeId>>,
}

/// A member of a shard.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Replica {
    pub voter: bool,
    /// It works, and has nearly everything that the leader has.
    pub(crate) caught_up: bool,
}

/// A replica to be moved.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Move {
    pub shard: ShardId,
    /// `None`: the shard gets one more.
    pub from: Option<NodeId>,
    /// `None`: the shard gets one less.
    pub to: Option<NodeId>,
    pub(crate) cause: MoveCause,
}

/// A lead to be given away.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Lead {
    pub shard: ShardId,
    pub from: NodeId,
    pub to: NodeId,
}

impl Picture {
    /// Leaves these shards as they are.
    pub(crate) fn let_rest(&mut self, resting: &BTreeSet<ShardId>) {
        let shards = self.shards.iter_mut();
        for (_, shard) in shards.filter(|(id, _)| resting.contains(id)) {
            shard.changing = true;
        }
    }

    /// Keeps the planner from giving these nodes the leadership of these shards.
    pub(crate) fn bar(&mut self, offers: &[(ShardId, NodeId)]) {
        for (shard, node) in offers {
            let shard = self.shards.get_mut(shard);
            if let Some(replica) = shard.and_then(|shard| shard.replicas.get_mut(node)) {
                replica.caught_up = false;
            }
        }
    }

    /// Whether a node may get replicas and leads.
    pub(crate) fn takes(&self, node: NodeId) -> bool {
        let node = self.nodes.get(&node);
        node.is_some_and(|node| {
            node.alive && !node.full && !node.sick && node.standing == Standing::Active
        })
    }

    /// Nodes that replicas may be on in the long run, whether they are up or not.
    pub(crate) fn active(&self) -> usize {
        let active = |node: &&Node| node.standing == Standing::Active;
        self.nodes.values().filter(active).count()
    }

    /// Nodes that replicas were on, or may be: also those that go, until they are removed.
    pub(crate) fn members(&self) -> usize {
        let joined = |node: &&Node| node.standing != Standing::Joining;
        self.nodes.values().filter(joined).count()
    }

    /// Whether the replicas of a node move away.
    pub(crate) fn is_draining(&self, node: NodeId) -> bool {
        let node = self.nodes.get(&node);
        node.is_some_and(|node| {
            matches!(
                node.standing,
                Standing::Draining | Standing::Replaced | Standing::Lost
            )
        })
    }

    /// Whether they do so for another node that came in its place.
    pub(crate) fn is_replaced(&self, node: NodeId) -> bool {
        let node = self.nodes.get(&node);
        node.is_some_and(|node| node.standing == Standing::Replaced)
    }

    pub(crate) fn is_lost(&self, node: NodeId) -> bool {
        let node = self.nodes.get(&node);
        node.is_some_and(|node| node.standing == Standing::Lost)
    }

    /// How many ordinary replicas one replica of a shard counts as.
    pub(crate) fn weight(&self, shard: ShardId) -> usize {
        self.weights.get(&shard).copied().unwrap_or(1)
    }

    /// How many more replicas than `replicas` shard 0 gets: two on top of three, if there are five nodes.
    /// Not if three of the five would share a zone although three replicas can be in three zones.
    pub(crate) fn extra_control(&self, replicas: usize) -> usize {
        let mut zones: BTreeMap<&str, usize> = BTreeMap::new();
        for node in self.nodes.values() {
            if matches!(node.standing, Standing::Active | Standing::Lost) {
                *zones.entry(&node.zone).or_default() += 1;
            }
        }
        let per_zone = if zones.len() < 3 { 5 } else { 2 };
        let places: usize = zones.values().map(|nodes| per_zone.min(*nodes)).sum();
        match (replicas, places) {
            (3, 5..) if !self.is_upgrading => 2,
            _ => 0,
        }
    }

    pub(crate) fn zone(&self, node: NodeId) -> &str {
        self.nodes.get(&node).map_or("", |node| &node.zone)
    }

    pub(crate) fn is_alive(&self, node: NodeId) -> bool {
        self.nodes.get(&node).is_some_and(|node| node.alive)
    }

    /// Voters that could vote at once, and hold what they would have to.
    pub(crate) fn fit_voters(&self, shard: &Shard) -> usize {
        let fit = shard
            .replicas
            .iter()
            .filter(|(node, replica)| replica.voter && replica.caught_up && self.is_alive(**node));
        fit.count()
    }
}

impl Shard {
    /// The nodes that it is on once its members do not change any more.
    pub(crate) fn homes(&self) -> BTreeSet<NodeId> {
        let next = self.next_homes.clone();
        next.unwrap_or_else(|| self.replicas.keys().copied().collect())
    }

    pub(crate) fn voters(&self) -> impl Iterator<Item = NodeId> {
        let voters = self.replicas.iter().filter(|(_, replica)| replica.voter);
        voters.map(|(node, _)| *node)
    }

    /// Members that only follow.
    pub(crate) fn learners(&self) -> impl Iterator<Item = NodeId> {
        let learners = self.replicas.iter().filter(|(_, replica)| !replica.voter);
        learners.map(|(node, _)| *node)
    }
}
