//! The clients. They look for each shard's leader over the network, and time how long a request goes unserved.

use std::collections::{BTreeMap, BTreeSet};
use std::future::Future;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures::future::join_all;
use postino_types::ShardId;

use super::connection::ask;
use super::scene::{CLIENTS, Scene, endpoint, scene, time};
use crate::runtime::{sleep, timeout};
use crate::simulation::chance::{below, millis, one_in};
use crate::simulation::history::{Event, LONGEST_OUTAGE};
use crate::{Proposal, RaftNode, applied_index};

/// The interval of probes and of complaints.
const PROBE: Duration = Duration::from_secs(1);
/// How often a waiting request asks the nodes for the leader.
const LEADER_CHECK: Duration = Duration::from_millis(500);
/// Requests begin at multiples of this, so that those of several shards meet in a commit round.
const TICK: Duration = Duration::from_secs(1);

pub(super) struct Clients {
    scene: Arc<Scene>,
    /// The term and the leader of each shard, as last heard.
    leaders: Mutex<BTreeMap<ShardId, (u64, u64)>>,
    /// The shard and the index of each command that was acknowledged.
    pub(super) acknowledged: Mutex<BTreeMap<u64, (ShardId, u64)>>,
    latest: AtomicU64,
}

impl Clients {
    pub(super) fn new() -> Arc<Self> {
        Arc::new(Self {
            scene: scene(),
            leaders: Mutex::default(),
            acknowledged: Mutex::default(),
            latest: AtomicU64::new(0),
        })
    }

    fn number(&self) -> u64 {
        self.latest.fetch_add(1, Ordering::Relaxed) + 1
    }

    /// The term and the leader.
    pub(super) fn leader(&self, shard: ShardId) -> (u64, u64) {
        *self.leaders.lock().unwrap().entry(shard).or_insert((0, 1))
    }

    pub(super) async fn write_on(self: Arc<Self>, shard: ShardId) {
        loop {
            pause().await;
            self.write(shard).await;
        }
    }

    pub(super) async fn read_on(self: Arc<Self>, shard: ShardId) {
        loop {
            pause().await;
            sleep(millis(1000)).await;
            self.serve(shard, |node| self.try_read(shard, node)).await;
        }
    }

    /// Tells the nodes that answer which ones have failed two probes in a row.
    pub(super) async fn complain_on(self: Arc<Self>) {
        let mut failed = BTreeSet::new();
        loop {
            sleep(PROBE).await;
            let is_reached = |node: &u64| self.scene.look(|it| it.reaches(CLIENTS, *node));
            let (reached, silent): (BTreeSet<u64>, _) =
                (1..=self.scene.nodes).partition(is_reached);
            for node in silent.intersection(&failed) {
                for other in reached.iter().filter_map(|it| self.scene.node(*it)) {
                    other.hear_complaint(&endpoint(*node), "a client");
                }
            }
            failed = silent;
        }
    }

    pub(super) async fn write(&self, shard: ShardId) {
        self.serve(shard, |node| self.try_write(shard, node)).await;
    }

    async fn try_write(&self, shard: ShardId, node: u64) -> Option<()> {
        let command = self.number();
        let propose = move |node: RaftNode| async move {
            let proposal = Proposal::new(command.to_be_bytes().to_vec());
            node.group(shard).unwrap().propose(proposal).await
        };
        let index = ask(CLIENTS, node, propose).await?.ok()?.index;
        self.scene
            .record(shard, Event::Acknowledged { command, index });
        self.acknowledged
            .lock()
            .unwrap()
            .insert(command, (shard, index));
        Some(())
    }

    pub(super) async fn try_read(&self, shard: ShardId, node: u64) -> Option<()> {
        let (read, is_leased) = (self.number(), !one_in(3));
        self.scene.record(shard, Event::ReadBegan { read });
        let look = move |node: RaftNode| async move {
            let group = node.group(shard).unwrap();
            match is_leased {
                true => group.leased_read_index().await.ok()?,
                false => group.read_index().await.ok()?,
            };
            let (view, space) = node.db().view(shard).unwrap();
            Some(applied_index(&view, space).unwrap())
        };
        let applied = ask(CLIENTS, node, look).await??;
        self.scene.record(
            shard,
            Event::Read {
                read,
                node,
                applied,
            },
        );
        Some(())
    }

    /// Repeats an attempt until it succeeds, and records the outage.
    async fn serve<F: Future<Output = Option<()>>>(
        &self,
        shard: ShardId,
        attempt: impl Fn(u64) -> F,
    ) {
        let mut served = std::pin::pin!(async {
            loop {
                let known = self.leader(shard);
                tokio::select! {
                    biased;
                    outcome = attempt(known.1) => if outcome.is_some() { return },
                    () = self.replaced(shard, known) => continue,
                }
                sleep(LEADER_CHECK / 2).await;
                self.refresh(shard).await;
            }
        });
        let (began, mut outage) = (time(), Duration::ZERO);
        loop {
            let is_served = timeout(LEADER_CHECK / 5, &mut served).await.is_ok();
            let since = self.scene.look(|state| state.healthy_since(shard));
            let before = outage;
            outage = outage.max(since.map_or(Duration::ZERO, |since| time() - since.max(began)));
            // A request that is never served must show too.
            if is_served || (before <= LONGEST_OUTAGE && outage > LONGEST_OUTAGE) {
                self.scene.record(shard, Event::Waited { outage });
            }
            if is_served {
                return;
            }
        }
    }

    /// Returns when another node leads in a later term.
    async fn replaced(&self, shard: ShardId, (_, leader): (u64, u64)) {
        sleep(LEADER_CHECK).await;
        while self.leader(shard).1 == leader {
            sleep(LEADER_CHECK).await;
            self.refresh(shard).await;
        }
    }

    /// Asks the voters of a shard who leads it.
    async fn refresh(&self, shard: ShardId) {
        let known = move |node: RaftNode| async move { node.group(shard)?.known_leader() };
        let asked = self.scene.voters(shard).into_iter().map(|node| async move {
            let (term, leader) = timeout(LEADER_CHECK, ask(CLIENTS, node, known))
                .await
                .ok()???;
            let mut leaders = self.leaders.lock().unwrap();
            let known = leaders.entry(shard).or_default();
            *known = (term, leader.id.get()).max(*known);
            Some(())
        });
        join_all(asked).await;
    }
}

/// Waits for one of the next ticks.
async fn pause() {
    let ticks = u32::try_from(time().as_secs() + 1 + below(4)).unwrap();
    sleep(TICK * ticks - time()).await;
}
