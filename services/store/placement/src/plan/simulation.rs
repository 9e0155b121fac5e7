//! Placement on virtual time: a seeded cluster loses a zone, and later gets it back.
//!
//! The planner, its limits and the outage timer are the real ones, with the default settings. Raft is a
//! model: a leader shares `raft.snapshot_rate` among its copies, an election takes two seconds, and a
//! membership change one. Run the large one with
//! `tests/cargo.sh test -p postino-store-placement --lib -- --ignored --nocapture`.

use std::collections::BTreeMap;
use std::time::Duration;

use postino_store_cluster::BalancerConfig;
use postino_store_cluster::config::StoreConfig;
use postino_types::{NodeId, ShardId};
use tokio::time::Instant;

use super::super::outages::Outages;
use super::super::picture::{Move, Node, Picture, Replica, Shard, Standing};
use super::super::replicas::first_voters;
use super::tests::arrive;
use super::{Limits, plan};

const ZONES: [&str; 3] = ["a", "b", "c"];

const MIB: u64 = 1 << 20;

struct World {
    random: fastrand::Rng,
    config: StoreConfig,
    picture: Picture,
    sizes: BTreeMap<ShardId, u64>,
    /// Each move under way, and the bytes that it still has to copy.
    moves: Vec<(Move, u64)>,
    outages: Outages,
    start: Instant,
    second: u64,
}

/// What it took to converge.
#[derive(Debug, Default, PartialEq)]
struct Cost {
    seconds: u64,
    moves: usize,
    bytes: u64,
}

impl World {
    /// Shards of 2 to 6 GiB, placed as added shards are.
    fn new(seed: u64, nodes: u64, shards: u32) -> Self {
        let node = |id: u64| Node {
            zone: ZONES[id as usize % ZONES.len()].to_owned(),
            standing: Standing::Active,
            alive: true,
            full: false,
            sick: false,
        };
        let mut world = Self {
            random: fastrand::Rng::with_seed(seed),
            config: StoreConfig::default(),
            picture: Picture::default(),
            sizes: BTreeMap::new(),
            moves: Vec::new(),
            outages: Outages::default(),
            start: Instant::now(),
            second: 0,
        };
        world.picture.nodes = (1..=nodes).map(|id| (NodeId::new(id), node(id))).collect();
        let voter = Replica {
            voter: true,
            caught_up: true,
        };
        let placed = first_voters(&world.picture, &world.limits(), shards + 1);
        for (id, voters) in (0..).map(ShardId::new).zip(placed) {
            let shard = Shard {
                leader: world.random.choice(voters.iter().copied()),
                replicas: voters.into_iter().map(|node| (node, voter)).collect(),
                ..Shard::default()
            };
            world.picture.shards.insert(id, shard);
            world.sizes.insert(id, world.random.u64(2048..6144) * MIB);
        }
        world
    }

    fn limits(&self) -> Limits {
        Limits::of(&self.config.placement, &self.picture, self.moves.len())
    }

    fn set_alive(&mut self, zone: &str, alive: bool) {
        let nodes = self.picture.nodes.values_mut();
        nodes
            .filter(|it| it.zone == zone)
            .for_each(|it| it.alive = alive);
    }

    /// Each shard whose leader is down or gone elects another. Fails if one has no quorum.
    fn elect(&mut self) {
        let Picture { nodes, shards, .. } = &mut self.picture;
        for (id, shard) in shards {
            let up: Vec<_> = shard.voters().filter(|node| nodes[node].alive).collect();
            assert!(up.len() > shard.voters().count() / 2, "{id} has no quorum");
            if shard.leader.is_none_or(|leader| !up.contains(&leader)) {
                shard.leader = self.random.choice(up);
            }
        }
    }

    /// Marks the nodes that are lost. Returns whether others are down, and not lost yet.
    fn find_lost(&mut self) -> bool {
        let down = self.picture.nodes.iter().filter(|(_, node)| !node.alive);
        let limit = BalancerConfig::default().rebuild_after.get();
        let now = self.start + Duration::from_secs(self.second);
        let lost = self.outages.lost(down.map(|(id, _)| *id), limit, now);
        for (id, node) in &mut self.picture.nodes {
            node.standing = match lost.contains(id) {
                true => Standing::Lost,
                false => Standing::Active,
            };
        }
        let mut nodes = self.picture.nodes.iter();
        nodes.any(|(id, node)| !node.alive && !lost.contains(id))
    }

    fn begin(&mut self, planned: Move, cost: &mut Cost) {
        let shard = self.picture.shards.get_mut(&planned.shard).unwrap();
        let mut homes = shard.homes();
        homes.retain(|node| Some(*node) != planned.from);
        let is_copy = planned.to.is_some_and(|to| homes.insert(to));
        (shard.changing, shard.next_homes) = (true, Some(homes));
        let bytes = self.sizes[&planned.shard] * u64::from(is_copy);
        (cost.moves, cost.bytes) = (cost.moves + 1, cost.bytes + bytes);
        self.moves.push((planned, bytes));
    }

    /// Copies for a second. Returns whether a move has ended.
    fn copy(&mut self) -> bool {
        let leader = |it: &Move| self.picture.shards[&it.shard].leader.unwrap();
        let (mut sending, mut busy) = (BTreeMap::new(), BTreeMap::new());
        for (planned, _) in self.moves.iter().filter(|(_, left)| *left > 0) {
            *sending.entry(leader(planned)).or_insert(0) += 1;
            for node in [leader(planned), planned.to.unwrap()] {
                *busy.entry(node).or_insert(0) += 1;
            }
        }
        let limit = self.config.placement.moves_at_once;
        assert!(busy.values().all(|copies| *copies <= limit), "{busy:?}");
        let ended = self.moves.extract_if(.., |(_, left)| *left == 0);
        let ended: Vec<Move> = ended.map(|(planned, _)| planned).collect();
        for (planned, left) in &mut self.moves {
            let rate = self.config.raft.snapshot_rate.get() / sending[&leader(planned)];
            *left = left.saturating_sub(rate);
        }
        for planned in &ended {
            let shard = self.picture.shards.get_mut(&planned.shard).unwrap();
            if let Some(to) = planned.to {
                arrive(shard, to, planned.from.is_some());
            }
            shard.replicas.retain(|node, _| Some(*node) != planned.from);
            (shard.changing, shard.next_homes) = (false, None);
        }
        !ended.is_empty()
    }

    /// Runs until nothing is left to do. The planner is pure, so it runs only after a change.
    fn converge(&mut self) -> Cost {
        let (began, mut cost) = (self.second, Cost::default());
        let (mut has_changed, mut was_waiting) = (true, false);
        self.second += 2;
        loop {
            assert!(self.second - began < 86_400, "no convergence in a day");
            let is_waiting = self.find_lost();
            if has_changed || is_waiting != was_waiting {
                self.elect();
                let next = plan(&self.picture, &self.limits());
                has_changed = !next.leads.is_empty();
                for planned in next.moves {
                    self.begin(planned, &mut cost);
                }
                for lead in next.leads {
                    self.picture.shards.get_mut(&lead.shard).unwrap().leader = Some(lead.to);
                }
            }
            if !has_changed && !is_waiting && self.moves.is_empty() {
                cost.seconds = self.second - began;
                return cost;
            }
            has_changed |= self.copy();
            (was_waiting, self.second) = (is_waiting, self.second + 1);
        }
    }

    /// Checks that every shard is whole, as well spread as `zones` allow, and that each zone is even.
    fn check(&self, zones: &[&str]) {
        let picture = &self.picture;
        for (id, shard) in &picture.shards {
            let wanted = if id.is_control() { 5 } else { 3 };
            assert_eq!(picture.fit_voters(shard), wanted, "{id}: {shard:?}");
            assert_eq!(shard.replicas.len(), wanted, "{id}: {shard:?}");
            for zone in zones {
                let here = shard.voters().filter(|node| picture.zone(*node) == *zone);
                assert!(here.count() <= wanted.div_ceil(zones.len()), "{id}");
            }
        }
        for zone in zones {
            let nodes = picture
                .nodes
                .keys()
                .filter(|it| picture.zone(**it) == *zone);
            let held = |node| {
                let shards = picture.shards.values();
                shards.filter(|it| it.replicas.contains_key(node)).count()
            };
            let held: Vec<usize> = nodes.map(held).collect();
            let spread = held.iter().max().unwrap() - held.iter().min().unwrap();
            assert!(spread <= 1, "zone {zone}: {held:?}");
        }
    }

    fn bytes_in(&self, zone: &str) -> u64 {
        let shards = self.picture.shards.iter();
        let replicas = shards.flat_map(|(id, shard)| shard.voters().map(move |node| (id, node)));
        let here = replicas.filter(|(_, node)| self.picture.zone(*node) == zone);
        here.map(|(id, _)| self.sizes[id]).sum()
    }
}

/// Returns the cost of the loss and of the return.
fn lose_a_zone(seed: u64, nodes: u64, shards: u32) -> [Cost; 2] {
    let mut world = World::new(seed, nodes, shards);
    world.converge();
    world.check(&ZONES);
    let mut zones = ZONES.to_vec();
    let zone = zones.remove(world.random.usize(..ZONES.len()));
    let held = world.bytes_in(zone);
    world.set_alive(zone, false);
    let loss = world.converge();
    world.check(&zones);
    world.set_alive(zone, true);
    let back = world.converge();
    world.check(&ZONES);
    println!(
        "seed {seed}, {nodes} nodes, {shards} shards; zone {zone} held {} GiB",
        held >> 30
    );
    for (what, cost) in [("loss", &loss), ("return", &back)] {
        let (minutes, moves, gib) = (cost.seconds as f64 / 60.0, cost.moves, cost.bytes >> 30);
        println!("  {what}: converged after {minutes:.1} min, {moves} moves, {gib} GiB");
    }
    assert!(loss.seconds > BalancerConfig::default().rebuild_after.get().as_secs());
    assert!((held..held * 5 / 4).contains(&loss.bytes), "{loss:?}");
    assert!(back.bytes < held * 3 / 2, "{back:?}");
    [loss, back]
}

#[test]
fn a_small_cluster_converges_after_losing_a_zone() {
    let first = lose_a_zone(0, 10, 64);
    assert_eq!(lose_a_zone(0, 10, 64), first, "a seed reproduces a run");
    for seed in 1..4 {
        lose_a_zone(seed, 8 + seed, 64);
    }
}

#[test]
#[ignore = "reports figures; too slow for CI"]
fn fifty_nodes_converge_after_losing_a_zone() {
    let seed = std::env::var("SEED").map_or(1, |seed| seed.parse().unwrap());
    lose_a_zone(seed, 50, 1024);
}
