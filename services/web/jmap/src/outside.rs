//! What a process needs to reach other servers for its users.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use postino_cache::Cache;
use postino_client::StoreClient;
use postino_jmap::MethodError;
use postino_web_egress::Egress;

use crate::push::Pusher;

/// Requests that an account can cause in a minute, in one process (RFC 8620 section 8.6).
const PER_MINUTE: u32 = 30;
/// Accounts whose requests are counted.
const ACCOUNTS: u64 = 10_000;

/// Web Push and one-click unsubscribe. Clones share their state.
#[derive(Clone)]
pub struct Outside {
    pub(crate) egress: Egress,
    pub(crate) pusher: Arc<Pusher>,
    counts: Cache<u64, Arc<AtomicU32>>,
}

impl Outside {
    /// Push services are given the postmaster of `hostname` as their contact.
    pub fn new(egress: Egress, store: StoreClient, hostname: &str) -> Self {
        let contact = format!("mailto:postmaster@{hostname}");
        Self {
            pusher: Arc::new(Pusher::new(egress.clone(), store, contact)),
            egress,
            counts: Cache::builder(ACCOUNTS)
                .time_to_live(Duration::from_secs(60))
                .build(),
        }
    }

    /// Sends this process's share of the push messages. Never returns.
    #[postino_boxed::boxed]
    pub async fn push(&self) {
        crate::push::follow(&self.pusher).await;
    }

    /// Counts a request to a URL that the account or one of its senders has chosen.
    pub(crate) fn admit(&self, account: u64) -> Result<(), MethodError> {
        let count = self.counts.get_with(&account, Arc::default);
        match count.fetch_add(1, Ordering::Relaxed) < PER_MINUTE {
            true => Ok(()),
            false => Err(MethodError::described(
                "rateLimit",
                "Too many requests. Try again in a minute.",
            )),
        }
    }
}
