//! Which replicas should move: shards that have too few, nodes that are drained, zones that hold
//! two of a shard, nodes that hold more than others.

mod groups;

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};

use postino_proto::store::v1::MoveCause;
use postino_types::{NodeId, ShardId};

use super::picture::{Move, Picture, Replica, Shard, Standing};
use super::plan::Limits;
use groups::Group;

/// The next moves within the limits, one for a shard at most. What is needed comes before what is
/// only better, also while it waits for a node that is busy.
pub(crate) fn moves(picture: &Picture, limits: &Limits) -> Vec<Move> {
    let mut sketch = Sketch::of(picture, *limits);
    let mut moves = Vec::new();
    while moves.len() < limits.moves {
        let next = match sketch.needed() {
            None if !sketch.needs_a_busy_node() => sketch.better(),
            next => next,
        };
        let Some(next) = next else { break };
        sketch.note(next);
        moves.push(next);
    }
    moves
}

/// The first voters of each of `count` new shards: across zones, on the nodes that hold least.
pub(crate) fn first_voters(picture: &Picture, limits: &Limits, count: u32) -> Vec<Vec<NodeId>> {
    let mut picture = picture.clone();
    let voters = target(limits.replicas, picture.active());
    // Nodes that are full, and then those that are down, only fill up: one that stays down can be
    // drained only from a shard that has a leader.
    let nodes = picture.nodes.values_mut();
    let mut nodes: Vec<_> = nodes.filter(|it| it.standing == Standing::Active).collect();
    nodes.sort_by_key(|node| (!node.alive, node.full));
    for node in nodes.into_iter().take(voters) {
        (node.alive, node.full) = (true, false);
    }
    let mut sketch = Sketch::of(&picture, *limits);
    sketch.copies.clear();
    let voter = Replica {
        voter: true,
        caught_up: true,
    };
    let place = |_| {
        let mut shard = Shard::default();
        let mut group = sketch.empty_group().unwrap_or_default();
        while let Some(node) = group
            .pop_first()
            .or_else(|| sketch.home(&shard, None))
            .filter(|_| shard.replicas.len() < voters)
        {
            shard.replicas.insert(node, voter);
            *sketch.counts.entry(node).or_default() += 1;
        }
        shard.voters().collect()
    };
    (0..count).map(place).collect()
}

/// How many replicas a shard should have: as many as are wanted and there are nodes for, and no
/// even number, which would bear no more failures than the odd one below it.
pub(super) fn target(wanted: usize, active: usize) -> usize {
    let most = wanted.min(active);
    match most % 2 {
        0 => most.saturating_sub(1).max(1),
        _ => most,
    }
}

/// The picture, with the moves taken that are planned so far.
struct Sketch<'a> {
    picture: &'a Picture,
    limits: Limits,
    active: usize,
    /// The weight of the replicas on each node once all moves are over that are under way or planned.
    counts: BTreeMap<NodeId, usize>,
    /// Replicas that each node is sending or receiving.
    copies: BTreeMap<NodeId, usize>,
    /// Shards that may not be touched any more.
    busy: BTreeSet<ShardId>,
    /// The group that each mail shard should be on.
    targets: OnceCell<BTreeMap<ShardId, Group>>,
}

impl<'a> Sketch<'a> {
    fn of(picture: &'a Picture, limits: Limits) -> Self {
        let mut counts: BTreeMap<NodeId, usize> =
            picture.nodes.keys().map(|node| (*node, 0)).collect();
        let mut copies: BTreeMap<NodeId, usize> = BTreeMap::new();
        for (id, shard) in &picture.shards {
            for node in shard.homes() {
                *counts.entry(node).or_default() += picture.weight(*id);
                if let Some(leader) = shard.leader
                    && shard.next_homes.is_some()
                    && shard.voters().all(|voter| voter != node)
                {
                    *copies.entry(node).or_default() += 1;
                    *copies.entry(leader).or_default() += 1;
                }
            }
        }
        let unknown = picture
            .shards
            .iter()
            .filter(|(_, shard)| shard.changing || shard.leader.is_none());
        Self {
            picture,
            limits,
            active: picture.active(),
            counts,
            copies,
            busy: unknown.map(|(id, _)| *id).collect(),
            targets: OnceCell::new(),
        }
    }

    fn note(&mut self, planned: Move) {
        self.busy.insert(planned.shard);
        let weight = self.picture.weight(planned.shard);
        if let Some(from) = planned.from {
            let count = self.counts.entry(from).or_default();
            *count = count.saturating_sub(weight);
        }
        if let Some(to) = planned.to {
            *self.counts.entry(to).or_default() += weight;
            let shard = self.picture.shards.get(&planned.shard);
            for node in shard.and_then(|shard| shard.leader).into_iter().chain([to]) {
                *self.copies.entry(node).or_default() += 1;
            }
        }
    }

    fn target(&self, shard: ShardId) -> usize {
        target(self.limits.wanted(shard), self.active)
    }

    /// Whether a node sends and receives as many replicas as it may.
    fn is_busy(&self, node: NodeId) -> bool {
        let copies = self.copies.get(&node);
        copies.is_some_and(|copies| *copies >= self.limits.per_node)
    }

    fn may_begin(&self, planned: &Move) -> bool {
        planned.to.is_none_or(|to| !self.is_busy(to))
    }

    fn needs_a_busy_node(&mut self) -> bool {
        let copies = std::mem::take(&mut self.copies);
        let is_needed = !copies.is_empty() && self.needed().is_some();
        self.copies = copies;
        is_needed
    }

    fn count(&self, node: NodeId) -> usize {
        self.counts.get(&node).copied().unwrap_or(0)
    }

    fn free(&self) -> impl Iterator<Item = (ShardId, &'a Shard)> {
        let free = self.picture.shards.iter();
        free.filter(|(id, _)| !self.busy.contains(id))
            .filter(|(_, shard)| shard.leader.is_some_and(|node| !self.is_busy(node)))
            .map(|(id, shard)| (*id, shard))
    }

    /// The zone of each replica of a shard, without one of them.
    fn zones_without(&self, shard: &Shard, left_out: Option<NodeId>) -> Vec<&'a str> {
        let kept = shard.replicas.keys().filter(|node| {
            // A replica that is about to go is in no zone any more.
            Some(**node) != left_out && !self.picture.is_draining(**node)
        });
        kept.map(|node| self.picture.zone(*node)).collect()
    }

    /// The best node for one more replica of a shard, or for the one in place of `leaving`: in a
    /// zone that has the fewest, then one that is not busy, then the one with the fewest replicas.
    fn home(&self, shard: &Shard, leaving: Option<NodeId>) -> Option<NodeId> {
        let zones = self.zones_without(shard, leaving);
        let nodes = self.picture.nodes.keys().copied();
        nodes
            .filter(|node| self.picture.takes(*node) && !shard.replicas.contains_key(node))
            .min_by_key(|node| {
                let shared = sharing(&zones, self.picture.zone(*node));
                (shared, self.is_busy(*node), self.count(*node), *node)
            })
    }

    /// Whether a shard still has a majority that could vote at once when one voter has left, and
    /// perhaps another one, which has caught up by then, is in its place.
    fn bears_the_loss(&self, shard: &Shard, leaving: NodeId, coming: Option<NodeId>) -> bool {
        let mut staying = shard.clone();
        staying.replicas.remove(&leaving);
        let coming = usize::from(coming.is_some());
        let voters = staying.voters().count() + coming;
        self.picture.fit_voters(&staying) + coming > voters / 2
    }

    fn needed(&self) -> Option<Move> {
        self.drained()
            .or_else(|| self.missing())
            .or_else(|| self.surplus())
    }

    /// A replica on a node that is being drained. One that has to stay for now, since others are away,
    /// keeps no other one.
    fn drained(&self) -> Option<Move> {
        self.free().find_map(|(id, shard)| {
            let nodes = shard.replicas.keys().copied();
            let mut draining = nodes.filter(|node| self.picture.is_draining(*node));
            let farewell = |from| self.farewell(id, shard, from);
            draining.find_map(|from| farewell(from).filter(|it| self.may_begin(it)))
        })
    }

    /// Takes a replica from its node: it is replaced if there is a node for it, dropped if the others do
    /// without it.
    fn farewell(&self, id: ShardId, shard: &Shard, from: NodeId) -> Option<Move> {
        let to = self.home(shard, Some(from));
        let learner = shard
            .replicas
            .get(&from)
            .is_some_and(|replica| !replica.voter);
        // A node that is only away, and back soon, is worth the wait.
        let is_lost = self.picture.is_lost(from);
        let is_away = is_lost || self.picture.is_replaced(from);
        // An outage is no reason to do with fewer replicas.
        let nodes = self.picture.nodes.keys();
        let lost = nodes.filter(|node| self.picture.is_lost(**node)).count();
        let needed = target(self.limits.wanted(id), self.active + lost);
        let is_spare = shard.voters().count() > needed && !is_away;
        let enough = to.is_some() || is_spare;
        (learner || (enough && self.bears_the_loss(shard, from, to))).then_some(Move {
            shard: id,
            from: Some(from),
            to: to.filter(|_| !learner),
            cause: match is_lost {
                true => MoveCause::Replication,
                false => MoveCause::Drain,
            },
        })
    }

    fn missing(&self) -> Option<Move> {
        self.free().find_map(|(id, shard)| {
            if shard.voters().count() >= self.target(id) {
                return None;
            }
            Some(Move {
                shard: id,
                from: None,
                to: Some(self.one_more(shard).filter(|to| !self.is_busy(*to))?),
                cause: MoveCause::Replication,
            })
        })
    }

    /// The node for a replica more. What an interrupted move left behind need not be copied again.
    /// Voters become more by two where they are odd, since an even number bears no more failures:
    /// so one learner waits for another.
    fn one_more(&self, shard: &Shard) -> Option<NodeId> {
        let learners = shard.learners().filter(|node| self.picture.takes(*node));
        let mut learners: Vec<NodeId> = learners.collect();
        // One that gets nowhere is found out, and called off.
        let caught_up = |node: &NodeId| shard.replicas.get(node).is_some_and(|it| it.caught_up);
        learners.sort_by_key(caught_up);
        let (first, second) = (learners.first().copied(), learners.get(1));
        match (shard.voters().count() % 2, first, second) {
            (0, Some(learner), _) | (_, Some(learner), Some(_)) => Some(learner),
            _ => self.home(shard, None),
        }
    }

    /// A replica more than anybody wants: one that never came to vote, or else the one whose zone
    /// holds another, on the node that holds most.
    fn surplus(&self) -> Option<Move> {
        self.free().find_map(|(id, shard)| {
            let voters = shard.voters().count();
            let useless = shard.learners().next();
            if voters <= self.limits.wanted(id) && (useless.is_none() || voters < self.target(id)) {
                return None;
            }
            let from = useless.or_else(|| self.excess(shard))?;
            Some(Move {
                shard: id,
                from: Some(from),
                to: None,
                cause: MoveCause::Replication,
            })
        })
    }

    fn excess(&self, shard: &Shard) -> Option<NodeId> {
        shard
            .voters()
            .filter(|node| self.bears_the_loss(shard, *node, None))
            .max_by_key(|node| {
                let others = self.zones_without(shard, Some(*node));
                let shared = sharing(&others, self.picture.zone(*node));
                let leads = shard.leader == Some(*node);
                (shared, self.count(*node), !leads, *node)
            })
    }

    /// A move that spreads a shard more evenly over zones; or else one that brings two nodes nearer to
    /// each other and costs no zone. Of those, the one that takes from the fullest node and gives to the
    /// emptiest. A replica that does not lead is cheaper to move. A move toward a shard's group comes before
    /// other moves that even out.
    fn better(&self) -> Option<Move> {
        let nodes = self.picture.nodes.keys().copied();
        let takers = nodes.filter(|to| self.picture.takes(*to) && !self.is_busy(*to));
        let mut zones: BTreeMap<&str, Vec<(usize, NodeId)>> = BTreeMap::new();
        for to in takers {
            let zone = zones.entry(self.picture.zone(to)).or_default();
            zone.push((self.count(to), to));
        }
        zones.values_mut().for_each(|nodes| nodes.sort_unstable());
        let mut best = None;
        for (id, shard) in self.free() {
            let voters = shard.voters().count();
            // Not while one of them is away, which may come back; and not while nodes are to join,
            // as they are when there are too few for all replicas.
            let complete = voters >= target(self.limits.wanted(id), usize::MAX);
            if !complete || self.picture.fit_voters(shard) < voters {
                continue;
            }
            for from in shard.voters() {
                let others = self.zones_without(shard, Some(from));
                let (shared, held) = (sharing(&others, self.picture.zone(from)), self.count(from));
                for (zone, nodes) in &zones {
                    let emptiest = nodes
                        .iter()
                        .find(|(_, to)| !shard.replicas.contains_key(to));
                    let Some(&(count, to)) = emptiest else {
                        continue;
                    };
                    let spreads = sharing(&others, zone) < shared;
                    let evens =
                        sharing(&others, zone) == shared && held > count + self.picture.weight(id);
                    let relief = (held + 1).saturating_sub(count);
                    let rank = (spreads, relief, shard.leader != Some(from));
                    if (spreads || evens) && best.is_none_or(|(most, _)| rank > most) {
                        let planned = Move {
                            shard: id,
                            from: Some(from),
                            to: Some(to),
                            cause: MoveCause::Balance,
                        };
                        best = Some((rank, planned));
                    }
                }
            }
        }
        match best? {
            ((true, ..), spreading) => Some(spreading),
            (_, evening) => self.toward_group(evening),
        }
    }
}

/// How many of `zones` are `zone`.
fn sharing(zones: &[&str], zone: &str) -> usize {
    zones.iter().filter(|other| **other == zone).count()
}
