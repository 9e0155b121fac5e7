//! Where replicas and leads are, and how they move.
//!
//! Every node reports about once a second to the leader of the control group (`reporter`), and
//! learns in return who leads what: a node that holds no replica of a shard knows it from there.
//! The leader keeps the reports in memory (`reports`) and the nodes, the members of shards and the
//! moves in the control group's rows (`facts`). From both it draws a picture (`picture`), plans the
//! next few steps (`plan`, of `leads` and `replicas`: pure functions), and has them done
//! (`conductor`): leads are given away at once, moves are recorded, so that the next leader goes on
//! with them, and driven to their end (`driver`). The feature levels of shards are raised on the
//! way, once every node supports more (`levels`). Shards are added by `growth`. The `balancer` moves
//! accounts and weighs shards, and `outages` finds the nodes whose replicas are to be rebuilt. Nodes that are not
//! healthy (`verdicts`) get neither leads nor replicas, and `offers` backs off from transfers that fail.
//!
//! The processes of the other roles report to the same leader (`processes`), which records the roles that
//! have had one (`roles`), and compares the `settings` of all. The answers carry the `telemetry` overrides.
//!
//! What a shard's members are is decided in its own log alone. A move is one exchange of members
//! (`raft/exchange`): learner, caught up, one joint change.

mod balancer;
mod certificates;
mod conductor;
mod driver;
mod facts;
mod growth;
mod health;
mod lead_planner;
mod leads;
mod levels;
mod offers;
mod outages;
mod overview;
mod picture;
mod plan;
mod processes;
mod renewal;
mod replicas;
mod reporter;
mod reports;
mod roles;
mod service;
mod settings;
mod telemetry;
mod verdicts;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use postino_proto::cluster::v1::SettingDigests;
use postino_store_raft::Verdict;
use postino_types::{NodeId, ShardId};
use tokio::sync::Notify;
use tokio::time::Instant;

pub use conductor::conduct;
use facts::Facts;
pub use health::Health;
pub use lead_planner::LeadPlanner;
pub use reporter::run as report;
use reports::Reports;

use postino_store_cluster::BalancerConfig;
use postino_store_cluster::config::StoreConfig;
use postino_store_cluster::shards::Shards;

/// What placement works with on one node; it also serves the `Placement` gRPC service.
#[derive(Clone)]
pub struct Context {
    config: Arc<StoreConfig>,
    shards: Shards,
    placement: Arc<Placement>,
}

impl Context {
    /// `placement` is shared with the rest of the node, which reads its health and stops it.
    pub fn new(config: Arc<StoreConfig>, shards: Shards, placement: Arc<Placement>) -> Self {
        Self {
            config,
            shards,
            placement,
        }
    }
}

/// What a node keeps in memory for placement.
#[derive(Default)]
pub struct Placement {
    /// What nodes reported to this one, while it leads the control group.
    reports: Reports,
    /// The same for the processes of the other roles.
    processes: Mutex<Option<processes::Processes>>,
    /// The rows as the conductor last saw them.
    facts: Mutex<Arc<Facts>>,
    planner: plan::Planner,
    /// How the cluster is, while this node leads the control group and knows it.
    health: Mutex<Option<Health>>,
    /// The health of each node, likewise.
    verdicts: Mutex<Vec<Verdict>>,
    /// Shards and the nodes that have lately failed to take them over.
    barred: Mutex<Vec<(ShardId, NodeId)>>,
    /// Something is to be reported before its time.
    report_now: Notify,
    /// Something is to be planned before its time.
    plan_now: Notify,
    /// The latest term in which somebody who led the control group gave orders.
    control_term: AtomicU64,
    /// This node is about to stop: it wants no leads.
    stopping: AtomicBool,
    /// No rise of the feature level was pending at some time since the start. Never unset: an upgrade
    /// of other nodes must not make this one unready.
    risen: AtomicBool,
    /// Somebody asked to even out; until that is done.
    rebalancing: AtomicBool,
    /// Shards in which this node has a vote, as the leader of the control group last said.
    votes: Mutex<Option<BTreeSet<ShardId>>>,
    /// Shards whose last move got nowhere, and until when the others have their turn.
    resting: Mutex<BTreeMap<ShardId, Instant>>,
    balancer: OnceLock<BalancerConfig>,
    hold_level: OnceLock<u32>,
    settings: OnceLock<SettingDigests>,
    /// The activity of accounts on the shards that this node leads.
    meters: balancer::Meters,
    /// Nodes whose replicas are to be rebuilt, while this node leads the control group.
    lost: Mutex<BTreeSet<NodeId>>,
    /// Held while this node starts added shards.
    growing: tokio::sync::Mutex<()>,
    /// The balancer has its settings.
    configured: Notify,
}

impl Placement {
    /// Replaces the balancer's default settings. A second call is ignored.
    pub fn configure(&self, config: BalancerConfig) {
        let _ = self.balancer.set(config);
        self.configured.notify_one();
    }

    /// Sets `upgrade.hold_level`, before the first report. A second call is ignored.
    pub fn hold_at(&self, level: u32) {
        let _ = self.hold_level.set(level);
    }

    /// This node's `upgrade.hold_level`; 0: none.
    pub fn hold_level(&self) -> u32 {
        self.hold_level.get().copied().unwrap_or(0)
    }

    /// Adds this node's settings to its reports. A second call is ignored.
    pub fn report_settings(&self, settings: SettingDigests) {
        let _ = self.settings.set(settings);
    }

    fn balancer(&self) -> BalancerConfig {
        self.balancer.get().cloned().unwrap_or_default()
    }

    fn lost(&self) -> BTreeSet<NodeId> {
        let lost = self.lost.lock();
        lost.unwrap_or_else(PoisonError::into_inner).clone()
    }

    fn set_lost(&self, nodes: BTreeSet<NodeId>) {
        *self.lost.lock().unwrap_or_else(PoisonError::into_inner) = nodes;
    }

    /// From now on this node gives its leads away, and wants no more.
    pub fn stop(&self) {
        self.stopping.store(true, Ordering::Relaxed);
        self.report_soon();
    }

    /// Whether an order of this term of the control group is the latest that was heard of: one that
    /// leads no longer may not know it.
    fn is_latest(&self, term: u64) -> bool {
        self.control_term.fetch_max(term, Ordering::Relaxed) <= term
    }

    /// Whether the shards have reached the feature level that the nodes supported when this one started.
    pub fn has_risen(&self) -> bool {
        self.risen.load(Ordering::Relaxed)
    }

    fn rise(&self) {
        self.risen.store(true, Ordering::Relaxed);
    }

    /// There is news to report.
    pub fn report_soon(&self) {
        self.report_now.notify_one();
    }

    /// Takes down in which shards this node has a vote.
    fn take_on(&self, votes: Vec<u32>) {
        let votes = votes.into_iter().map(ShardId::new).collect();
        *self.votes.lock().unwrap_or_else(PoisonError::into_inner) = Some(votes);
    }

    /// Whether this node has a vote in a shard, or may have one: a replica that begins anew does not know.
    pub fn may_vote(&self, shard: ShardId) -> bool {
        let votes = self.votes.lock().unwrap_or_else(PoisonError::into_inner);
        votes.as_ref().is_none_or(|votes| votes.contains(&shard))
    }

    /// Other shards have their turn until then.
    fn rest(&self, shard: ShardId, until: Instant) {
        let mut resting = self.resting.lock().unwrap_or_else(PoisonError::into_inner);
        resting.insert(shard, until);
    }

    /// Shards that let others have their turn now.
    fn resting(&self, now: Instant) -> BTreeSet<ShardId> {
        let mut resting = self.resting.lock().unwrap_or_else(PoisonError::into_inner);
        resting.retain(|_, until| *until > now);
        resting.keys().copied().collect()
    }

    /// Whether this node is about to stop.
    pub fn is_stopping(&self) -> bool {
        self.stopping.load(Ordering::Relaxed)
    }

    fn rebalance(&self) {
        self.rebalancing.store(true, Ordering::Relaxed);
    }

    fn rebalanced(&self) {
        self.rebalancing.store(false, Ordering::Relaxed);
    }

    fn is_rebalancing(&self) -> bool {
        self.rebalancing.load(Ordering::Relaxed)
    }

    fn remember(&self, facts: Facts) {
        *self.facts.lock().unwrap_or_else(PoisonError::into_inner) = Arc::new(facts);
    }

    /// How the cluster is; `None` unless this node leads the control group.
    pub fn health(&self) -> Option<Health> {
        *self.health.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The health of each node; empty unless this node leads the control group.
    pub fn verdicts(&self) -> Vec<Verdict> {
        let verdicts = self.verdicts.lock();
        verdicts.unwrap_or_else(PoisonError::into_inner).clone()
    }

    fn barred(&self) -> MutexGuard<'_, Vec<(ShardId, NodeId)>> {
        self.barred.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn judge(&self, health: Option<Health>, verdicts: Vec<Verdict>) {
        *self.verdicts.lock().unwrap_or_else(PoisonError::into_inner) = verdicts;
        *self.health.lock().unwrap_or_else(PoisonError::into_inner) = health;
    }

    fn facts(&self) -> Arc<Facts> {
        Arc::clone(&self.facts.lock().unwrap_or_else(PoisonError::into_inner))
    }
}
