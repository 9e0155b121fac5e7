//! Whether DMARC policies are enforced or only recorded.

use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use postino_client::{CallError, StoreClient};
use postino_proto::CREATED_AT_LEVEL;
use postino_proto::store::v1::RecordKind;

use super::decision::Action;
use crate::config::DmarcMode;

/// How long the store's answer is cached. It can change while a cluster is created or restored.
const CACHE_TTL: Duration = Duration::from_secs(60);

/// The setting, and what `auto` means in this cluster.
pub(super) struct Enforcement {
    mode: DmarcMode,
    store: StoreClient,
    cached: Mutex<Option<(bool, Instant)>>,
}

impl Enforcement {
    pub(super) fn new(mode: DmarcMode, store: StoreClient) -> Self {
        Self {
            mode,
            store,
            cached: Mutex::default(),
        }
    }

    /// The action to take in place of the one that DMARC asks for.
    pub(super) async fn apply(&self, wanted: Action) -> Action {
        if wanted < Action::Quarantine {
            return wanted;
        }
        match self.is_on().await {
            Ok(true) => wanted,
            Ok(false) => Action::Record,
            Err(error) => {
                tracing::warn!(%error, "cannot read whether this cluster enforces DMARC");
                Action::Defer
            }
        }
    }

    async fn is_on(&self) -> Result<bool, CallError> {
        if self.mode != DmarcMode::Auto {
            return Ok(self.mode == DmarcMode::Enforce);
        }
        let cached = *self.cached.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((is_on, _)) = cached.filter(|(_, read)| read.elapsed() < CACHE_TTL) {
            return Ok(is_on);
        }
        let is_on = match self
            .store
            .record(RecordKind::Cluster, CREATED_AT_LEVEL)
            .await
        {
            Ok(record) => record.is_some(),
            // A store of an earlier release denies calls that it does not know.
            Err(CallError::Refused { .. }) => false,
            Err(error) => cached.ok_or(error)?.0,
        };
        *self.cached.lock().unwrap_or_else(PoisonError::into_inner) = Some((is_on, Instant::now()));
        Ok(is_on)
    }
}
