//! A simulated cluster: three or five nodes with the control group and three mail shards. It checks progress as
//! well as safety.
//!
//! Each node is a real `RaftNode` on one database. So batching, commit rounds, links, beats, snapshots, health,
//! step-down and the inquiry are the product's code, and so is placement's planner for leadership.
//!
//! Simulated: time, the order of tasks, connections (`connection`), the pace of the disk (`process`), the clients
//! (`clients`), and the delivery of reports (`placement`). The state machine is a cheap one, and no replica moves.
//!
//! A quorum is healthy while no fault concerns its nodes or the links between them (`scene`). A request must not
//! go unserved for more than 10 s during which one quorum stays healthy.

mod clients;
mod connection;
mod faults;
mod placement;
mod process;
mod scene;
mod tests;

use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures::future::join_all;
use openraft::BasicNode;
use postino_types::ShardId;

pub(crate) use connection::Connection;
pub(super) use process::clock;
pub(crate) use process::sync_on;

use super::chance::{millis, one_in};
use super::executor;
use super::history::{Broken, Event, History};
use super::world::Recorder;
use crate::RaftSettings;
use crate::runtime::{sleep, spawn, timeout};
use clients::Clients;
use faults::Kind;
use process::{Processes, row};
use scene::{Scene, endpoint, inside, scene, shards, time};

/// The mail shards.
const SHARDS: u32 = 3;
/// How long the replicas may take to catch up when nothing is wrong.
const RECOVERY: Duration = Duration::from_secs(30);

/// A part of the product that a mutant lacks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Fix {
    /// A sick node gives its leadership away.
    Demotion,
    /// A node that starts asks what it may have forgotten.
    Inquiry,
    /// A leader accepts that a follower's log has become shorter.
    Reversion,
}

/// Whether this thread simulates a product without that fix.
pub(crate) fn lacks(fix: Fix) -> bool {
    scene::current().is_some_and(|scene| scene.without == Some(fix))
}

pub(crate) fn mutated(mut config: openraft::Config) -> openraft::Config {
    if lacks(Fix::Reversion) {
        config.allow_log_reversion = Some(false);
    }
    config
}

/// What was done in a run.
#[derive(Debug, Default)]
struct Tally {
    faults: BTreeMap<Kind, usize>,
    /// The faults that came with another one.
    paired: usize,
    /// The transfers that placement planned.
    transfers: u64,
    length: Duration,
}

/// The outcome of one seed.
struct Run {
    /// By shard.
    histories: Vec<History>,
    tally: Tally,
}

impl Run {
    /// Injects this many faults of these kinds. All that happens follows from the seed.
    fn of(seed: u64, faults: usize, kinds: &'static [Kind], without: Option<Fix>) -> Self {
        let recorders: Vec<_> = shards().map(|_| Recorder::default()).collect();
        Scene::set(
            if seed % 8 == 7 { 5 } else { 3 },
            without,
            recorders.clone(),
        );
        let live = async move { World::new().live(faults, kinds).await };
        let tally = catch_unwind(AssertUnwindSafe(|| executor::run(seed, live)));
        Scene::clear();
        let mut histories: Vec<_> = recorders.iter().map(Recorder::take).collect();
        if tally.is_err() {
            let why = "a task panicked".to_owned();
            histories[0].record(Duration::MAX, Event::Stuck { node: 0, why });
        }
        let tally = tally.unwrap_or_default();
        Self { histories, tally }
    }

    /// The broken promises, each with a shard and an event that shows it.
    fn check(&self) -> BTreeMap<Broken, String> {
        let of_shard = |(shard, history): (usize, &History)| {
            let broken = history.check().into_iter();
            broken.map(move |(promise, event)| (promise, format!("shard {shard}, {event}")))
        };
        self.histories
            .iter()
            .enumerate()
            .flat_map(of_shard)
            .collect()
    }
}

struct World {
    scene: Arc<Scene>,
    processes: Processes,
    clients: Arc<Clients>,
    is_stuck: AtomicBool,
}

impl World {
    fn new() -> Self {
        let settings = RaftSettings {
            // With a short log, a replica that was away needs a snapshot. A shard gets only a few writes per fault.
            log_entries: if one_in(3) { 2 } else { 1000 },
            ..RaftSettings::default()
        };
        Self {
            scene: scene(),
            processes: Processes::new(settings),
            clients: Clients::new(),
            is_stuck: AtomicBool::new(false),
        }
    }

    async fn live(self, faults: usize, among: &[Kind]) -> Tally {
        self.found().await;
        self.settle().await;
        for shard in shards() {
            spawn(Arc::clone(&self.clients).write_on(shard));
            spawn(Arc::clone(&self.clients).read_on(shard));
        }
        spawn(Arc::clone(&self.clients).complain_on());
        let (mut tally, mut left) = (Tally::default(), faults);
        while left > 0 && !self.is_stuck.load(Ordering::Relaxed) {
            sleep(millis(3000)).await;
            let kinds = self.episode(among, left).await;
            left -= kinds.len();
            tally.paired += kinds.len() / 2 * 2;
            for kind in kinds {
                *tally.faults.entry(kind).or_default() += 1;
            }
        }
        self.settle().await;
        tally.transfers = self.processes.conductors.transfers.load(Ordering::Relaxed);
        tally.length = time();
        // The databases close before their directories go.
        for node in 1..=self.scene.nodes {
            executor::current().unwrap().kill(node);
        }
        self.scene.change(|state| state.running.clear());
        tally
    }

    async fn found(&self) {
        for node in 1..=self.scene.nodes {
            self.processes
                .start(node, tempfile::tempdir().unwrap())
                .await;
        }
        for shard in shards() {
            let voters = self.scene.voters(shard);
            let members = voters.iter().map(|id| (*id, BasicNode::new(endpoint(*id))));
            let members: BTreeMap<_, _> = members.collect();
            let group = self.scene.node(voters[0]).unwrap().group(shard).unwrap();
            let founded = inside(
                voters[0],
                async move { group.raft().initialize(members).await },
            );
            founded.await.unwrap().unwrap();
        }
    }

    /// The last acknowledged index of each shard.
    fn goals(&self) -> BTreeMap<ShardId, u64> {
        let mut goals = BTreeMap::new();
        for (shard, index) in self.clients.acknowledged.lock().unwrap().values() {
            let goal = goals.entry(*shard).or_default();
            *goal = (*index).max(*goal);
        }
        goals
    }

    /// A shard whose replica on this node has stopped, or has not applied its goal.
    fn behind(&self, node: u64, goals: &BTreeMap<ShardId, u64>) -> Option<ShardId> {
        let running = self.scene.node(node).unwrap();
        let mut held = goals
            .iter()
            .filter(|(shard, _)| self.scene.voters(**shard).contains(&node));
        let behind = held.find(|(shard, goal)| {
            let status = running.group(**shard).unwrap().status();
            status.applied_index < **goal || status.halted.is_some()
        });
        behind.map(|(shard, _)| *shard)
    }

    fn give_up(&self, shard: ShardId, node: u64, why: &str) {
        let status = self
            .scene
            .node(node)
            .unwrap()
            .group(shard)
            .unwrap()
            .status();
        let why = format!("{why}: {status:?}");
        self.scene.record(shard, Event::Stuck { node, why });
        self.is_stuck.store(true, Ordering::Relaxed);
    }

    /// With nothing wrong, each shard takes a write, and each replica gets all that was acknowledged.
    async fn settle(&self) {
        let writes = join_all(shards().map(|shard| self.clients.write(shard)));
        // A write that is not served shows as an outage.
        drop(timeout(RECOVERY, writes).await);
        let acknowledged = self.clients.acknowledged.lock().unwrap().clone();
        let (goals, deadline) = (self.goals(), time() + RECOVERY);
        for node in 1..=self.scene.nodes {
            while time() < deadline && self.behind(node, &goals).is_some() {
                sleep(Duration::from_millis(250)).await;
            }
            if let Some(shard) = self.behind(node, &goals) {
                self.give_up(shard, node, "it does not catch up");
                continue;
            }
            let db = self.scene.node(node).unwrap().db().clone();
            for (&command, &(shard, index)) in &acknowledged {
                let is_kept = row(&db, db.space(shard).unwrap(), command) == Some(index);
                if !is_kept && self.scene.voters(shard).contains(&node) {
                    self.scene.record(shard, Event::Lost { node, command });
                }
            }
        }
    }
}
