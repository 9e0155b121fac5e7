//! The machines of a cluster, what is wrong with them now, and which quorums are healthy.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use futures::channel::oneshot;
use postino_types::ShardId;
use tokio::sync::watch;

use super::{Fix, SHARDS};
use crate::RaftNode;
use crate::simulation::chance::millis;
use crate::simulation::executor;
use crate::simulation::history::Event;
use crate::simulation::world::Recorder;

/// The clients, where a node is expected.
pub(super) const CLIENTS: u64 = 0;

/// What is wrong with a node or a link.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Harm {
    /// Its process does not run.
    Down(u64),
    /// Its machine answers no packet: it is suspended, or has no power.
    Silent(u64),
    /// Its volume is an old copy, and it has not caught up yet.
    Old(u64),
    /// Nobody can connect to it. Its own connections work.
    Port(u64),
    /// Only clients reach it.
    Isolated(u64),
    /// Only clients do not reach it.
    Hidden(u64),
    /// Its packets are late, and its connections are reset.
    Rough(u64),
    /// Each sync takes about this long.
    Slow(u64, Duration),
    /// No sync ends.
    Hung(u64),
    /// The first cannot connect to the second.
    Cut(u64, u64),
}

impl Harm {
    fn blocks(self, from: u64, to: u64) -> bool {
        match self {
            Self::Silent(node) => node == from || node == to,
            Self::Port(node) => node == to,
            Self::Isolated(node) => from != CLIENTS && (node == from || node == to),
            Self::Hidden(node) => (from, to) == (CLIENTS, node),
            Self::Cut(one, other) => (from, to) == (one, other),
            _ => false,
        }
    }

    fn spoils(self, quorum: &[u64]) -> bool {
        match self {
            Self::Cut(one, other) => quorum.contains(&one) && quorum.contains(&other),
            Self::Down(node)
            | Self::Silent(node)
            | Self::Old(node)
            | Self::Port(node)
            | Self::Isolated(node)
            | Self::Hidden(node)
            | Self::Rough(node)
            | Self::Slow(node, _)
            | Self::Hung(node) => quorum.contains(&node),
        }
    }
}

/// The cluster at one moment.
#[derive(Default)]
pub(super) struct State {
    pub(super) harms: Vec<Harm>,
    pub(super) running: BTreeMap<u64, RaftNode>,
    /// Rises when the process of a node ends.
    pub(super) lives: BTreeMap<u64, u64>,
    /// Each majority of each shard, and since when nothing is wrong with its nodes and their links.
    quorums: Vec<(ShardId, Vec<u64>, Option<Duration>)>,
}

impl State {
    /// Whether packets pass on a connection that `from` has opened.
    pub(super) fn is_open(&self, from: u64, to: u64) -> bool {
        from == to || !self.harms.iter().any(|harm| harm.blocks(from, to))
    }

    pub(super) fn reaches(&self, from: u64, to: u64) -> bool {
        self.is_open(from, to) && self.running.contains_key(&to)
    }

    pub(super) fn is_rough(&self, one: u64, other: u64) -> bool {
        self.harms.contains(&Harm::Rough(one)) || self.harms.contains(&Harm::Rough(other))
    }

    /// Since when one and the same quorum of the shard is healthy.
    pub(super) fn healthy_since(&self, shard: ShardId) -> Option<Duration> {
        let quorums = self.quorums.iter().filter(|(of, ..)| *of == shard);
        quorums.filter_map(|(.., since)| *since).min()
    }
}

/// All that the tasks of a simulated cluster share.
pub(super) struct Scene {
    pub(super) nodes: u64,
    pub(super) without: Option<Fix>,
    /// One history for each shard.
    recorders: Vec<Recorder>,
    state: watch::Sender<State>,
}

thread_local! {
    static CURRENT: RefCell<Option<Arc<Scene>>> = const { RefCell::new(None) };
}

pub(super) fn current() -> Option<Arc<Scene>> {
    CURRENT.with_borrow(Clone::clone)
}

pub(super) fn scene() -> Arc<Scene> {
    current().expect("a simulated cluster")
}

/// Virtual time since the start.
pub(super) fn time() -> Duration {
    executor::current().map_or(Duration::ZERO, |executor| executor.now())
}

pub(super) fn shards() -> impl Iterator<Item = ShardId> {
    (0..=SHARDS).map(ShardId::new)
}

pub(super) fn endpoint(node: u64) -> String {
    format!("store-{node}")
}

/// Runs a future in the process of a node. The result is an error if the process ends first.
pub(super) fn inside<T: Send + 'static>(
    node: u64,
    work: impl Future<Output = T> + Send + 'static,
) -> oneshot::Receiver<T> {
    let (sender, result) = oneshot::channel();
    let work = async move { drop(sender.send(work.await)) };
    executor::current().unwrap().spawn_in(node, work);
    result
}

impl Scene {
    /// Makes a new scene the one of this thread.
    pub(super) fn set(nodes: u64, without: Option<Fix>, recorders: Vec<Recorder>) {
        let scene = Self {
            nodes,
            without,
            recorders,
            state: watch::Sender::default(),
        };
        for shard in shards() {
            let voters = scene.voters(shard);
            let sets = (0..1_u32 << voters.len())
                .filter(|set| set.count_ones() as usize == voters.len() / 2 + 1);
            for set in sets {
                let members = (0..).zip(&voters).filter(|(bit, _)| (set >> bit) & 1 == 1);
                let quorum = (shard, members.map(|(_, node)| *node).collect(), None);
                scene.state.send_modify(|state| state.quorums.push(quorum));
            }
        }
        CURRENT.set(Some(Arc::new(scene)));
    }

    pub(super) fn clear() {
        drop(CURRENT.take());
    }

    /// The control group is on all nodes, and a mail shard on three.
    pub(super) fn voters(&self, shard: ShardId) -> Vec<u64> {
        let count = if shard.is_control() { self.nodes } else { 3 };
        let first = u64::from(shard.get()) * 2;
        (first..first + count)
            .map(|it| it % self.nodes + 1)
            .collect()
    }

    pub(super) fn record(&self, shard: ShardId, event: Event) {
        self.recorders[shard.get() as usize].record(event);
    }

    pub(super) fn record_in_all(&self, event: &Event) {
        shards().for_each(|shard| self.record(shard, event.clone()));
    }

    pub(super) fn look<T>(&self, look: impl FnOnce(&State) -> T) -> T {
        look(&self.state.borrow())
    }

    pub(super) fn node(&self, node: u64) -> Option<RaftNode> {
        self.look(|state| state.running.get(&node).cloned())
    }

    pub(super) fn change(&self, change: impl FnOnce(&mut State)) {
        self.state.send_modify(|state| {
            change(state);
            for (_, quorum, since) in &mut state.quorums {
                let is_healthy = !state.harms.iter().any(|harm| harm.spoils(quorum));
                *since = is_healthy.then(|| since.unwrap_or_else(time));
            }
        });
    }

    pub(super) fn harm(&self, harm: Harm) {
        let what = format!("{harm:?} begins");
        self.record_in_all(&Event::Fault { what });
        self.change(|state| state.harms.push(harm));
    }

    pub(super) fn heal(&self, harm: Harm) {
        let what = format!("{harm:?} ends");
        self.record_in_all(&Event::Fault { what });
        self.change(|state| {
            let place = state.harms.iter().position(|it| *it == harm);
            state.harms.remove(place.unwrap());
        });
    }

    pub(super) async fn until(&self, holds: impl Fn(&State) -> bool) {
        if !self.look(&holds) {
            drop(self.state.subscribe().wait_for(holds).await);
        }
    }

    /// Takes as long as a packet does, on a connection that `from` has opened.
    pub(super) async fn travel(&self, from: u64, to: u64) {
        let is_rough = self.look(|state| state.is_rough(from, to));
        crate::runtime::sleep(millis(if is_rough { 300 } else { 2 })).await;
        self.until(|state| state.is_open(from, to)).await;
    }
}
