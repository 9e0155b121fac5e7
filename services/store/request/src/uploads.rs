//! The memory budget for message bodies in transit.

use std::sync::Arc;

use postino_store_cluster::config::StoreConfig;
use postino_store_cluster::shards::{Shards, internal};
use postino_store_raft::shares::Shares;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tonic::Status;

/// The state that all uploads of a node share. Clones share it too.
#[derive(Clone)]
pub struct Uploads {
    pub(super) config: Arc<StoreConfig>,
    pub(super) shards: Shards,
    upload_memory: Arc<Semaphore>,
    /// Each account's share of that memory.
    upload_shares: Arc<Shares>,
    /// Each account's one place among those that wait for that memory.
    turns: Arc<Shares>,
}

/// A part of the upload memory. Dropping it returns that part.
#[doc(hidden)]
#[derive(Default)]
pub struct Charge {
    _memory: Option<OwnedSemaphorePermit>,
    _share: Option<OwnedSemaphorePermit>,
}

impl Uploads {
    /// Takes its limits from `store.upload_memory` and `store.upload_account_memory`.
    pub fn new(config: Arc<StoreConfig>, shards: Shards) -> Self {
        Self {
            upload_memory: Arc::new(Semaphore::new(limit(&config))),
            upload_shares: Arc::new(Shares::new(config.upload_account_memory.as_usize())),
            turns: Arc::new(Shares::new(1)),
            config,
            shards,
        }
    }

    /// Waits for `bytes` of the memory, and of the account's share. A larger body takes all of it.
    pub(super) async fn charge(
        &self,
        account: Option<u64>,
        bytes: usize,
    ) -> Result<Charge, Status> {
        // First, so that an account that waits for its share holds up no other.
        // Accounts then take turns, however many uploads each has.
        let (share, _turn) = match account {
            Some(account) => (
                self.upload_shares.take(account, bytes).await,
                self.turns.take(account, 1).await,
            ),
            None => (None, None),
        };
        let permits = u32::try_from(bytes.min(limit(&self.config))).unwrap_or(u32::MAX);
        let memory = self.upload_memory.clone().acquire_many_owned(permits).await;
        Ok(Charge {
            _memory: Some(memory.map_err(internal)?),
            _share: share,
        })
    }

    /// The bytes of upload memory in use.
    pub fn used_memory(&self) -> usize {
        limit(&self.config).saturating_sub(self.upload_memory.available_permits())
    }
}

fn limit(config: &StoreConfig) -> usize {
    config.upload_memory.as_usize().min(Semaphore::MAX_PERMITS)
}
