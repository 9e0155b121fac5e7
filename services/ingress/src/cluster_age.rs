//! Whether the cluster was created at feature level 8 or later. Such a cluster gets strict defaults that
//! could break an upgraded one.

use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use postino_client::{CallError, StoreClient};
use postino_proto::CREATED_AT_LEVEL;
use postino_proto::store::v1::RecordKind;

/// How long the store's answer is cached. It can change while a cluster is created or restored.
const CACHE_TTL: Duration = Duration::from_secs(60);

/// Asks the store, and caches the answer.
pub(crate) struct ClusterAge {
    store: StoreClient,
    cached: Mutex<Option<(bool, Instant)>>,
}

impl ClusterAge {
    pub(crate) fn new(store: StoreClient) -> Self {
        let cached = Mutex::default();
        Self { store, cached }
    }

    /// Fails only if the store has never answered.
    pub(crate) async fn is_new(&self) -> Result<bool, CallError> {
        let cached = *self.cached.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((is_new, _)) = cached.filter(|(_, read)| read.elapsed() < CACHE_TTL) {
            return Ok(is_new);
        }
        let record = self
            .store
            .cached_record(RecordKind::Cluster, CREATED_AT_LEVEL);
        let is_new = match record.await {
            Ok(record) => record.is_some(),
            Err(error) => cached.ok_or(error)?.0,
        };
        let answer = Some((is_new, Instant::now()));
        *self.cached.lock().unwrap_or_else(PoisonError::into_inner) = answer;
        Ok(is_new)
    }
}
