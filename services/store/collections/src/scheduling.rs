//! The transport of scheduling messages.
//!
//! `plan` prepares outgoing messages for the commit of their event, within the `limits` of submission.
//! `dispatch` assigns incoming ones to workers by the rules of `claims`, and `offers` streams them.
//! `departures` has a worker hand over or cancel a leaver's meetings.

mod claims;
mod departures;
mod dispatch;
mod limits;
mod offers;
mod plan;

use std::sync::{Arc, OnceLock};

use postino_client::StoreClient;
use postino_store_cluster::config::StoreConfig;
use postino_store_cluster::shards::Shards;
use postino_store_state::notify::Notifier;

pub use limits::RecipientLimits;

/// Plans outgoing scheduling messages, and serves `Scheduling`. Clones share their state.
#[derive(Clone)]
pub struct Scheduler {
    config: Arc<StoreConfig>,
    shards: Shards,
    everywhere: StoreClient,
    notifier: Arc<Notifier>,
    limits: Arc<OnceLock<RecipientLimits>>,
    dispatchers: Arc<dispatch::Dispatchers>,
    departures: Arc<departures::Board>,
}

impl Scheduler {
    pub(crate) fn config(&self) -> Arc<StoreConfig> {
        Arc::clone(&self.config)
    }

    /// `everywhere` reaches all shards. There are no sending limits before [`Self::limit`].
    pub fn new(
        config: Arc<StoreConfig>,
        shards: Shards,
        everywhere: StoreClient,
        notifier: Arc<Notifier>,
    ) -> Self {
        Self {
            config,
            shards,
            everywhere,
            notifier,
            limits: Arc::default(),
            dispatchers: Arc::default(),
            departures: Arc::default(),
        }
    }
}
