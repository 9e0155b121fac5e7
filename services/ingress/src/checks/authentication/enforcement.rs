//! Whether DMARC policies are enforced or only recorded.

use postino_client::{CallError, ClusterAge, StoreClient};

use super::decision::Action;
use crate::checks::DmarcFailure;
use crate::config::DmarcMode;

/// The setting, and what `auto` means in this cluster.
pub(super) struct Enforcement {
    mode: DmarcMode,
    cluster_age: ClusterAge,
}

impl Enforcement {
    pub(super) fn new(mode: DmarcMode, store: StoreClient) -> Self {
        Self {
            mode,
            cluster_age: ClusterAge::new(store),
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

    /// The failures that restrict forwarding: none while enforcement is off, and only temporary ones
    /// while that is unknown.
    pub(super) async fn filter(&self, mut failures: Vec<DmarcFailure>) -> Vec<DmarcFailure> {
        if failures.is_empty() {
            return failures;
        }
        match self.is_on().await {
            Ok(true) => {}
            Ok(false) => failures.clear(),
            Err(_) => failures.iter_mut().for_each(|it| it.is_temporary = true),
        }
        failures
    }

    async fn is_on(&self) -> Result<bool, CallError> {
        match self.mode {
            DmarcMode::Auto => self.cluster_age.is_new().await,
            mode => Ok(mode == DmarcMode::Enforce),
        }
    }
}
