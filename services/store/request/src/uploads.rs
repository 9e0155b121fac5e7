//! The memory budget for message bodies in transit.

use std::sync::Arc;

use postino_store_cluster::config::StoreConfig;
use postino_store_cluster::shards::Shards;
use postino_store_raft::shares::Shares;
use tokio::sync::Semaphore;

/// The state that all uploads of a node share. Clones share it too.
#[derive(Clone)]
pub struct Uploads {
    pub(super) config: Arc<StoreConfig>,
    pub(super) shards: Shards,
    pub(super) upload_memory: Arc<Semaphore>,
    /// Each account's share of that memory.
    pub(super) upload_shares: Arc<Shares>,
}

impl Uploads {
    /// Takes its limits from `store.upload_memory` and `store.upload_account_memory`.
    pub fn new(config: Arc<StoreConfig>, shards: Shards) -> Self {
        Self {
            upload_memory: Arc::new(Semaphore::new(limit(&config))),
            upload_shares: Arc::new(Shares::new(config.upload_account_memory.as_usize())),
            config,
            shards,
        }
    }

    /// The bytes of upload memory in use.
    pub fn used_memory(&self) -> usize {
        limit(&self.config).saturating_sub(self.upload_memory.available_permits())
    }
}

fn limit(config: &StoreConfig) -> usize {
    config.upload_memory.as_usize().min(Semaphore::MAX_PERMITS)
}
