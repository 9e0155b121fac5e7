//! A process's copy of the model and of the filter's switch.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, PoisonError, RwLock};
use std::time::Duration;

use postino_classifier::Model;
use postino_client::StoreClient;

use crate::read::{self, ModelError, Published};
use crate::store::{self, Store};

/// The pause between two looks at the switch and the head.
const POLL: Duration = Duration::from_secs(2);

/// The latest known model and switch. Clones share them.
#[derive(Clone)]
pub struct LiveModel(Arc<Shared>);

struct Shared {
    store: StoreClient,
    is_enabled: AtomicBool,
    model: RwLock<Arc<Model>>,
}

impl LiveModel {
    /// The filter is off and the model untrained until [`follow`](Self::follow) finds otherwise.
    pub fn new(store: StoreClient) -> Self {
        Self(Arc::new(Shared {
            store,
            is_enabled: AtomicBool::new(false),
            model: RwLock::default(),
        }))
    }

    /// Whether the filter is on.
    pub fn is_enabled(&self) -> bool {
        self.0.is_enabled.load(Ordering::Relaxed)
    }

    /// The model. It is followed only while the filter is on.
    pub fn current(&self) -> Arc<Model> {
        let model = self.0.model.read();
        Arc::clone(&model.unwrap_or_else(PoisonError::into_inner))
    }

    /// Follows the store until the future is dropped. An outage leaves the last known state.
    #[postino_boxed::boxed]
    pub async fn follow(&self) {
        store::upgraded(&self.0.store).await;
        let (mut known, mut has_warned) = (None, false);
        loop {
            match self.refresh(&mut known).await {
                Ok(()) => has_warned = false,
                Err(ModelError::Store(error)) => {
                    tracing::debug!(%error, "the spam filter keeps its last known state");
                }
                Err(_) if has_warned => {}
                Err(error) => {
                    tracing::warn!(%error, "cannot read the spam filter's model; keeping the last one");
                    has_warned = true;
                }
            }
            tokio::time::sleep(POLL).await;
        }
    }

    async fn refresh(&self, known: &mut Option<Published>) -> Result<(), ModelError> {
        let Shared {
            store,
            is_enabled,
            model,
        } = &*self.0;
        // The switch and the model are on different shards, and either can be without quorum.
        match store.is_spam_filter_on().await {
            Ok(is_on) => is_enabled.store(is_on, Ordering::Relaxed),
            Err(error) => tracing::debug!(%error, "cannot read the spam filter's switch"),
        }
        if !self.is_enabled() {
            return Ok(());
        }
        if let Some(latest) = read::latest(&|key| store.get(key), known.as_ref()).await? {
            *model.write().unwrap_or_else(PoisonError::into_inner) = Arc::clone(&latest.model);
            *known = Some(latest);
        }
        Ok(())
    }
}
