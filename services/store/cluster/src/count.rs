//! How many mail shards the cluster has, as this node last heard from the control group.
//!
//! The count is kept on the node's volume, so that a restart starts all groups without shard 0. A shard
//! is used only after every node has stored it here: no node denies a shard that holds data.

use std::sync::{Mutex, MutexGuard, PoisonError};

use postino_proto::cluster::v1::ShardCount;
use postino_store_db::identity::IdentityError;
use postino_store_db::{Db, DbError, Family, Read};
use postino_store_state::model::{decode, encode};
use postino_types::ShardId;
use tonic::Status;

use crate::shards::{Shards, internal};
use crate::{Cluster, ClusterError, node_in};

const KEY: &[u8] = b"shards";

/// The highest counts that this node has heard of; 0 until shards are added.
pub(crate) struct KnownCount {
    db: Db,
    /// Created and ready.
    counts: Mutex<(u32, u32)>,
    /// Held during a write, so that readers do not wait for its sync.
    writing: Mutex<()>,
}

impl KnownCount {
    pub(crate) fn load(db: Db) -> Result<Self, DbError> {
        let row = Read::get(&db, Family::Meta, KEY)?;
        let row: ShardCount = row.map(decode).transpose()?.unwrap_or_default();
        Ok(Self {
            db,
            counts: Mutex::new((row.created, row.ready)),
            writing: Mutex::default(),
        })
    }

    fn lock(&self) -> MutexGuard<'_, (u32, u32)> {
        self.counts.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn created(&self) -> u32 {
        self.lock().0
    }

    pub(crate) fn ready(&self) -> u32 {
        self.lock().1
    }

    /// Raises the counts, durably. Blocks.
    fn raise(&self, created: u32, ready: u32) -> Result<(), DbError> {
        let _writing = self.writing.lock().unwrap_or_else(PoisonError::into_inner);
        let row = ShardCount {
            created: created.max(self.created()),
            ready: ready.max(self.ready()),
            ..ShardCount::default()
        };
        let mut batch = self.db.batch();
        batch.put(Family::Meta, KEY, encode(&row));
        self.db.write(batch)?;
        self.db.sync_wal()?;
        *self.lock() = (row.created, row.ready);
        Ok(())
    }
}

impl Cluster {
    /// Stores the counts if they are news.
    pub(crate) async fn note_count(&self, count: &ShardCount) -> Result<(), ClusterError> {
        let (created, ready) = (count.created, count.ready);
        if created <= self.inner.count.created() && ready <= self.inner.count.ready() {
            return Ok(());
        }
        let cluster = self.clone();
        let raise = move || cluster.inner.count.raise(created, ready);
        let raised = postino_task::blocking(raise).await;
        let raised = raised.map_err(|error| ClusterError::Ended(error.to_string()))?;
        Ok(raised.map_err(IdentityError::from)?)
    }

    /// The mail shards that are in use: 1 to this number. It only rises.
    pub fn mail_shards(&self) -> Result<u32, Status> {
        let first = self.running()?.identity().shard_count;
        Ok(first.max(self.inner.count.ready()))
    }

    /// Follows the control group's count: starts the missing groups, and founds those of which this
    /// node is a first member. Can be repeated, also with an older count.
    #[postino_boxed::boxed]
    pub async fn follow_count(&self, count: &ShardCount) -> Result<(), Status> {
        let node = self.running()?;
        self.note_count(count).await?;
        // A cancelled call must not leave a group half started.
        let (growing, last) = (node.clone(), ShardId::new(count.created));
        let grown = postino_task::spawn(async move { growing.grow(last).await }).await;
        grown.map_err(internal)?.map_err(internal)?;
        for new in &count.starting {
            let group = node.group(ShardId::new(new.shard));
            let is_mine = new.voters.contains(&node.identity().node.get());
            if let Some(group) = group.filter(|group| is_mine && group.leader().is_none()) {
                let voters = count.nodes.iter().filter(|it| new.voters.contains(&it.id));
                let founded = group.found(voters.cloned().map(node_in).collect()).await;
                founded.map_err(|error| Status::unavailable(error.to_string()))?;
            }
        }
        Ok(())
    }
}

impl Shards {
    /// The mail shards that are in use: 1 to this number. It only rises.
    pub fn mail_shards(&self) -> Result<u32, Status> {
        self.cluster().mail_shards()
    }

    /// The mail shard that keeps counts for a hash in memory. Adding shards changes it for some hashes,
    /// so it must not locate stored data.
    pub fn shard_of_hash(&self, hash: u64) -> Result<ShardId, Status> {
        let first = self.node()?.identity().shard_count;
        Ok(ShardId::of_hash_since(hash, first, self.mail_shards()?))
    }
}
