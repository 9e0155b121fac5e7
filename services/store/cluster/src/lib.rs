//! How store nodes become one cluster: by explicit acts.
//!
//! A node whose directory is empty belongs to no cluster; it serves
//! `postino.admin.v1.Formation` and waits. [`Cluster::init`] makes a cluster of it alone.
//! Any further node comes in through `AddMember` on the leader of the control
//! group (`admission`), which has the control group allocate an id that was never
//! used, gives the new node its identity (`Adopt`), and, for the first few nodes, has
//! the leader of every group add it as a learner, wait, and promote it (`Enlist`).
//!
//! [`form`] is what `postino cluster init` does, from outside. A node that joins a running cluster
//! (`Nodes/Join`) gets its id and its identity in the same way, and its replicas as
//! `placement` sees fit. One that was told whom to ask (`store.join`) does so by itself (`seek`);
//! if it serves at the address of another node, it takes that one's place.

mod admission;
pub mod announce;
mod ask;
pub mod backup;
mod balancer;
mod body_layout;
mod closure;
pub mod config;
mod count;
pub mod damage;
pub mod disk;
mod expiry_clock;
mod failover;
mod form;
mod join_list;
pub mod jump;
pub mod log_expiry;
mod newcomer;
mod peers;
mod removal;
mod restore;
mod seek;
mod service;
mod serving;
pub mod shards;

use std::path::PathBuf;
use std::sync::{Arc, OnceLock};

use futures::future::BoxFuture;
use postino_client::Channels;
use postino_proto::Fault;
use postino_types::{NodeId, Opaque, ShardId};
use tokio::sync::{Mutex, OwnedMutexGuard, watch};
use tonic::Status;

pub use admission::is_loopback;
pub use ask::status_of;
pub use balancer::BalancerConfig;
pub use expiry_clock::ExpiryClock;
pub use form::form;
pub use join_list::JoinList;
pub use newcomer::Newcomer;
pub(crate) use peers::Peers;
pub use restore::RestoreError;
pub(crate) use seek::has_taken_over;
pub use seek::{do_without, others, seek};
pub use service::{group_out, membership_status, node_in, node_out};

use postino_store_db::identity::{FIRST_NODE, Identity, IdentityError};
use postino_store_db::{Db, DbError};
use postino_store_raft::{
    Group, Machine, NodeAddress, ProposeError, RaftError, RaftNode, RaftService, RaftSettings,
};
use postino_store_state::levels::Levels;

/// Allocates node ids; the directory implements it with a command of its own.
pub trait NodeIds: Send + Sync + 'static {
    /// Proposes the registration of a node that serves at `endpoint` to the control
    /// group, and returns its id: one that no node ever had, made from the index of
    /// the log entry and the number of the command in it, so greater than 1, which
    /// is the first node's.
    fn allocate(
        &self,
        control: Group,
        endpoint: String,
    ) -> BoxFuture<'static, Result<NodeId, ProposeError>>;

    /// Why a node that has an id may not be taken in: it was removed, or is being drained.
    fn refusal(&self, node: NodeId) -> Result<Option<String>, DbError>;
}

/// Says whether the node at an endpoint may be taken in.
pub type Gate = Arc<dyn Fn(String) -> BoxFuture<'static, Result<(), Status>> + Send + Sync>;

/// What a node needs to take part in a cluster.
pub struct ClusterParts {
    /// The node's database.
    pub db: Db,
    /// The data directory, in which the database lies.
    pub directory: PathBuf,
    /// Where other nodes reach this one, a URL.
    pub endpoint: String,
    /// Connections to other nodes.
    pub channels: Channels,
    /// How the groups behave.
    pub settings: RaftSettings,
    /// The mail shards of a cluster that this node makes.
    pub shard_count: u32,
    /// Replicas that each group gets.
    pub replicas: u32,
    /// The state of the groups.
    pub machine: Arc<dyn Machine>,
    /// The feature levels that this process supports.
    pub levels: Levels,
    /// Who allocates node ids.
    pub node_ids: Arc<dyn NodeIds>,
}

/// Why a node could not join or make a cluster.
#[derive(Debug, thiserror::Error)]
pub enum ClusterError {
    /// Its identity.
    #[error(transparent)]
    Identity(#[from] IdentityError),
    /// Its groups.
    #[error(transparent)]
    Raft(#[from] RaftError),
    /// Half of a backup is in it.
    #[error(
        "a restore was interrupted on this node: repeat it, or empty the node's data directory"
    )]
    Restoring,
    /// The start was broken off, by a fault of ours or the end of the process.
    #[error("the node's startup was aborted: {0}")]
    Ended(String),
    /// Another change of it is under way.
    #[error(
        "this node is being restored or is joining a cluster: try again when that is finished \
         (postino cluster status)"
    )]
    Busy,
    /// What connects it to other nodes belongs to another cluster.
    #[error(transparent)]
    Foreign(#[from] Fault),
}

/// This node's part in the cluster. Clones share it.
#[derive(Clone)]
pub struct Cluster {
    inner: Opaque<Inner>,
}

struct Inner {
    parts: ClusterParts,
    raft_service: RaftService,
    peers: Peers,
    newcomer: Newcomer,
    removal: removal::Removal,
    count: count::KnownCount,
    node: watch::Sender<Option<RaftNode>>,
    /// One change of identity, and one admission, at a time.
    changing: Arc<Mutex<()>>,
    loads: restore::Loads,
    gate: OnceLock<Gate>,
    standby: backup::Standby,
}

impl Cluster {
    /// Opens the node: starts its groups if it belongs to a cluster.
    #[postino_boxed::boxed]
    pub async fn open(parts: ClusterParts) -> Result<Self, ClusterError> {
        let machine = body_layout::LayoutSwitch::new(parts.db.clone(), Arc::clone(&parts.machine));
        let machine = Arc::new(machine);
        let parts = ClusterParts { machine, ..parts };
        let identity = Identity::load(&parts.db, &parts.directory)?;
        let peers = Peers::load(parts.db.clone());
        let newcomer = Newcomer::load(parts.db.clone()).map_err(IdentityError::from)?;
        let removal = removal::Removal::load(&parts.db, identity.as_ref());
        let removal = removal.map_err(IdentityError::from)?;
        let count = count::KnownCount::load(parts.db.clone()).map_err(IdentityError::from)?;
        let standby = backup::Standby::load(&parts.db).map_err(IdentityError::from)?;
        let cluster = Self {
            inner: Opaque::new(Inner {
                parts,
                raft_service: RaftService::new(),
                peers,
                newcomer,
                removal,
                count,
                node: watch::Sender::new(None),
                changing: Arc::default(),
                loads: restore::Loads::default(),
                gate: OnceLock::new(),
                standby,
            }),
        };
        if let Some(identity) = identity {
            cluster.start(identity).await?;
        }
        Ok(cluster)
    }

    /// Asks `gate` before a node is taken in. A second gate is ignored.
    pub fn guard(&self, gate: Gate) {
        let _ = self.inner.gate.set(gate);
    }

    /// The node's database.
    pub fn db(&self) -> &Db {
        &self.inner.parts.db
    }

    /// Makes a new cluster of this one node; `shard_count` 0 takes the setting.
    #[postino_boxed::boxed]
    pub async fn init(&self, shard_count: u32) -> Result<Identity, ClusterError> {
        let changing = Arc::clone(&self.inner.changing).lock_owned().await;
        let shard_count = match shard_count {
            0 => self.inner.parts.shard_count,
            count => count,
        };
        let identity = Identity::first(shard_count)?;
        self.check_not_restoring()?;
        self.take_on(identity, changing).await?;
        Ok(identity)
    }

    /// Takes on an identity in an existing cluster. Harmless to repeat.
    pub(crate) async fn adopt(
        &self,
        identity: Identity,
        peers: Vec<NodeAddress>,
        shards: Option<postino_proto::cluster::v1::ShardCount>,
    ) -> Result<(), ClusterError> {
        // Whoever asks holds up others meanwhile: it asks again rather than wait.
        let changing = Arc::clone(&self.inner.changing).try_lock_owned();
        let changing = changing.map_err(|_| ClusterError::Busy)?;
        self.inner.peers.learn(peers);
        let known = self.node().map(|node| *node.identity());
        if known == Some(identity) {
            return Ok(());
        }
        self.check_not_restoring()?;
        if known.is_none() {
            self.note_count(&shards.unwrap_or_default()).await?;
        }
        self.take_on(identity, changing).await
    }

    /// Writes an identity down and starts the node with it. Goes on to the end, whether or not anybody
    /// waits for it: a node that has an identity and no groups would take no other before it is restarted.
    async fn take_on(
        &self,
        identity: Identity,
        changing: OwnedMutexGuard<()>,
    ) -> Result<(), ClusterError> {
        let cluster = self.clone();
        let started = tokio::spawn(async move {
            let _changing = changing;
            let parts = &cluster.inner.parts;
            if identity.node != FIRST_NODE {
                let begun = cluster.inner.newcomer.begin();
                begun.map_err(IdentityError::from)?;
            }
            identity.store(&parts.db, &parts.directory)?;
            cluster.start(identity).await
        });
        let started = started.await;
        started.map_err(|error| ClusterError::Ended(error.to_string()))?
    }

    /// Whether a backup is being taken in, or was when the node last ran.
    pub(crate) fn is_restoring(&self) -> bool {
        self.check_not_restoring().is_err()
    }

    fn check_not_restoring(&self) -> Result<(), ClusterError> {
        self.check_not_standby()?;
        let under_way = restore::is_under_way(&self.inner.parts.db).map_err(IdentityError::from)?;
        match under_way {
            true => Err(ClusterError::Restoring),
            false => Ok(()),
        }
    }

    async fn start(&self, identity: Identity) -> Result<(), ClusterError> {
        let parts = &self.inner.parts;
        parts.channels.belong_to(&identity.cluster.to_string())?;
        let node = RaftNode::start(
            self.inner.peers.all(),
            parts.db.clone(),
            identity,
            parts.endpoint.clone(),
            parts.channels.clone(),
            parts.settings.clone(),
            Arc::clone(&parts.machine),
        )
        .await?;
        node.grow(ShardId::new(self.inner.count.created())).await?;
        self.inner.raft_service.attach(node.clone());
        // Only the node that made the cluster has this id. If it was interrupted
        // before all groups had their first member, it goes on here.
        if identity.node == FIRST_NODE {
            node.initialize().await?;
        }
        tracing::info!(%identity, "the store node has started");
        self.inner.node.send_replace(Some(node));
        Ok(())
    }

    /// Connections to other nodes.
    pub fn channels(&self) -> &Channels {
        &self.inner.parts.channels
    }

    /// Where others reach this node.
    pub fn endpoint(&self) -> &str {
        &self.inner.parts.endpoint
    }

    /// The feature levels that this process supports.
    pub fn levels(&self) -> Levels {
        self.inner.parts.levels
    }

    /// The other nodes, as this one last heard.
    pub fn peers(&self) -> &Peers {
        &self.inner.peers
    }

    /// Keeps whether this node is new.
    pub fn newcomer(&self) -> &Newcomer {
        &self.inner.newcomer
    }

    /// Whether a node is being brought in just now.
    pub fn is_admitting(&self) -> bool {
        self.inner.changing.try_lock().is_err()
    }

    /// The running node; `None` while it belongs to no cluster.
    pub fn node(&self) -> Option<RaftNode> {
        self.inner.node.borrow().clone()
    }

    /// Whether another node of this cluster advertises `endpoint`.
    pub fn is_other_node(&self, endpoint: &str) -> bool {
        let Some(node) = self.node() else {
            return false;
        };
        let mut nodes = self.peers().all();
        // Before the first report is answered, only the voters of shard 0 are known.
        if nodes.is_empty()
            && let Some(control) = node.group(ShardId::CONTROL)
        {
            nodes = control.status().voters;
        }
        let own = node.identity().node;
        let found = nodes.iter().filter(|it| it.endpoint == endpoint);
        let ids: Vec<NodeId> = found.map(|it| it.id).collect();
        !ids.is_empty() && !ids.contains(&own)
    }

    /// The running node, as it comes.
    pub fn nodes(&self) -> watch::Receiver<Option<RaftNode>> {
        self.inner.node.subscribe()
    }

    /// The gRPC service that other nodes' groups speak to.
    pub fn raft_service(&self) -> RaftService {
        self.inner.raft_service.clone()
    }
}

#[cfg(test)]
mod tests;
