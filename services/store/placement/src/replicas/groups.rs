//! Fixed groups of three nodes. If a node shares all its mail shards with the same two peers, those shards
//! share frames and syncs as in a cluster of three.
//!
//! Groups only choose among the moves that even out the nodes. An even cluster stays as it is.

use std::collections::{BTreeMap, BTreeSet};

use postino_proto::store::v1::MoveCause;
use postino_types::{NodeId, ShardId};

use super::super::picture::{Move, Picture, Standing};
use super::{Sketch, sharing};

const SIZE: usize = 3;

pub(super) type Group = BTreeSet<NodeId>;

/// The active nodes in groups, by id and across zones. Empty if a node is down or left over, or if a group
/// would miss a zone.
fn groups(picture: &Picture) -> Vec<Group> {
    let nodes = picture.nodes.iter();
    let active = nodes.filter(|(_, node)| node.standing == Standing::Active);
    let mut left: Vec<NodeId> = active.map(|(id, _)| *id).collect();
    let are_up = left.iter().all(|node| picture.is_alive(*node));
    if !are_up || left.len() <= SIZE || !left.len().is_multiple_of(SIZE) {
        return Vec::new();
    }
    let all_zones: BTreeSet<&str> = left.iter().map(|node| picture.zone(*node)).collect();
    let mut groups = Vec::new();
    while !left.is_empty() {
        let mut group = Group::new();
        let mut zones: Vec<&str> = Vec::new();
        for _ in 0..SIZE {
            let nodes = left.iter().copied();
            let next = nodes.min_by_key(|node| sharing(&zones, picture.zone(*node)));
            zones.extend(next.map(|node| picture.zone(node)));
            group.extend(next);
            left.retain(|node| !group.contains(node));
        }
        if BTreeSet::from_iter(zones).len() < all_zones.len().min(SIZE) {
            return Vec::new();
        }
        groups.push(group);
    }
    groups
}

/// The group of each mail shard: the one that has most of its replicas, among those with room for it.
fn targets(picture: &Picture, groups: &[Group]) -> BTreeMap<ShardId, Group> {
    let shards = picture.shards.iter().filter(|(id, _)| !id.is_control());
    let mut open: Vec<(ShardId, Group)> = shards.map(|(id, it)| (*id, it.homes())).collect();
    let total: usize = open.iter().map(|(id, _)| picture.weight(*id)).sum();
    // The last groups get the remainder, since the first one holds shard 0.
    let shares = (0..groups.len()).map(|place| (total + place) / groups.len());
    let mut rooms: Vec<usize> = shares.collect();
    let mut targets = BTreeMap::new();
    for common in (0..=SIZE).rev() {
        for (group, room) in groups.iter().zip(&mut rooms) {
            open.retain(|(id, homes)| {
                let weight = picture.weight(*id);
                let fits = weight <= *room && homes.intersection(group).count() == common;
                if fits {
                    *room -= weight;
                    targets.insert(*id, group.clone());
                }
                !fits
            });
        }
    }
    targets
}

/// How far the active nodes are from holding the same weight.
struct Imbalance {
    /// The mean, rounded down and up.
    low: usize,
    high: usize,
    /// The sums of what nodes hold above `high`, and of what they lack below `low`.
    excess: usize,
    deficit: usize,
}

impl Imbalance {
    fn of(counts: &[usize]) -> Self {
        let total: usize = counts.iter().sum();
        let nodes = counts.len().max(1);
        let (low, high) = (total / nodes, total.div_ceil(nodes));
        Self {
            low,
            high,
            excess: counts.iter().map(|it| it.saturating_sub(high)).sum(),
            deficit: counts.iter().map(|it| low.saturating_sub(*it)).sum(),
        }
    }

    /// Whether a move between nodes that hold `from` and `to` is on a shortest way to an even cluster.
    fn needs(&self, from: usize, to: usize, weight: usize) -> bool {
        from > to + weight
            && from >= self.low + weight
            && to + weight <= self.high
            && (from > self.high || self.excess < self.deficit)
            && (to < self.low || self.deficit < self.excess)
    }
}

impl Sketch<'_> {
    fn groups(&self) -> Vec<Group> {
        match self.limits.replicas {
            SIZE => groups(self.picture),
            _ => Vec::new(),
        }
    }

    fn imbalance(&self) -> Imbalance {
        let nodes = self.picture.nodes.iter();
        let active = nodes.filter(|(_, node)| node.standing == Standing::Active);
        let counts: Vec<usize> = active.map(|(id, _)| self.count(*id)).collect();
        Imbalance::of(&counts)
    }

    /// A group for a new shard, if each of its nodes is among the emptiest that a new shard could have.
    pub(super) fn empty_group(&self) -> Option<Group> {
        let nodes = self.picture.nodes.keys().copied();
        let takers = nodes.filter(|node| self.picture.takes(*node));
        let mut counts: Vec<usize> = takers.map(|node| self.count(node)).collect();
        counts.sort_unstable();
        let least: usize = counts.iter().take(SIZE).sum();
        self.groups().into_iter().find(|group| {
            let held: usize = group.iter().map(|node| self.count(*node)).sum();
            held == least && group.iter().all(|node| self.picture.takes(*node))
        })
    }

    /// A move that evens out the nodes and brings a shard nearer to its group; `other` if there is no such
    /// move. `None` if it must wait for a move that is under way.
    pub(super) fn toward_group(&self, other: Move) -> Option<Move> {
        let picture = self.picture;
        let targets = self
            .targets
            .get_or_init(|| targets(picture, &self.groups()));
        let imbalance = self.imbalance();
        let mut best = None;
        let mut must_wait = false;
        for (id, shard) in &picture.shards {
            let Some(group) = targets.get(id) else {
                continue;
            };
            let homes = shard.homes();
            let is_ready = !shard.changing && picture.fit_voters(shard) == SIZE;
            // No move waits for a shard that rests or lags.
            if homes.len() != SIZE || (!is_ready && shard.next_homes.is_none()) {
                continue;
            }
            let can_send = shard.leader.is_some_and(|node| !self.is_busy(node));
            let is_free = can_send && !self.busy.contains(id);
            for from in homes.difference(group).copied() {
                let others = homes.iter().filter(|node| **node != from);
                let others: Vec<&str> = others.map(|node| picture.zone(*node)).collect();
                let shared = |node: NodeId| sharing(&others, picture.zone(node));
                for to in group.difference(&homes).copied() {
                    let (held, count) = (self.count(from), self.count(to));
                    let is_due = picture.takes(to)
                        && shared(to) == shared(from)
                        && imbalance.needs(held, count, picture.weight(*id));
                    if !is_due {
                        continue;
                    }
                    must_wait = true;
                    let rank = (held - count, shard.leader != Some(from));
                    if is_free && !self.is_busy(to) && best.is_none_or(|(most, _)| rank > most) {
                        let planned = Move {
                            shard: *id,
                            from: Some(from),
                            to: Some(to),
                            cause: MoveCause::Balance,
                        };
                        best = Some((rank, planned));
                    }
                }
            }
        }
        match best {
            Some((_, planned)) => Some(planned),
            None => (!must_wait).then_some(other),
        }
    }
}
