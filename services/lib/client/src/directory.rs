//! What the directory said, for a moment.

use std::hash::Hash;
use std::sync::Arc;
use std::time::{Duration, Instant};

use postino_cache::Cache;
use postino_proto::store::v1::LookupResponse;
use postino_types::{Domain, EmailAddress};

use crate::{CallError, StoreClient};

/// The longest that an answer may be used (services/ARCHITECTURE.md, "The store"). A change of what
/// was there is in force everywhere once this has passed.
pub const DIRECTORY_MEMORY: Duration = Duration::from_secs(1);

/// The same for the absence of an address or a domain. An addition is in force everywhere once this has
/// passed.
pub const ABSENCE_MEMORY: Duration = Duration::from_millis(100);

/// Answers of the store that are used again for a while. It begins when they are asked for: what they
/// say may have changed while they were on their way.
#[derive(Clone)]
pub(crate) struct Answers<K, V> {
    known: Cache<K, (Instant, V)>,
    lifetime: Duration,
}

impl<K, V> Answers<K, V>
where
    K: Hash + Eq + Send + Sync + 'static,
    V: Clone + Send + Sync + 'static,
{
    pub(crate) fn new(entries: u64, lifetime: Duration) -> Self {
        let known = Cache::builder(entries).time_to_live(lifetime).build();
        Self { known, lifetime }
    }

    pub(crate) fn get(&self, key: &K) -> Option<V> {
        let (asked, answer) = self.known.get(key)?;
        (asked.elapsed() < self.lifetime).then_some(answer)
    }

    pub(crate) fn keep(&self, key: K, asked: Instant, answer: V) {
        self.known.insert(key, (asked, answer));
    }
}

/// The directory through the store client's cache. An answer is at most 1 s old, unless it is marked as
/// stale because shard 0 has no quorum.
#[derive(Clone)]
pub struct DirectoryCache {
    store: StoreClient,
}

impl DirectoryCache {
    /// The directory of a store; lifetime and size of the cache are settings of its client.
    pub fn new(store: StoreClient) -> Self {
        Self { store }
    }

    /// What the directory holds for an address, as it is: no alias expansion, no tag handling.
    pub async fn address(&self, address: &EmailAddress) -> Result<Arc<LookupResponse>, CallError> {
        self.lookup(address.folded()).await
    }

    /// The catch-all of a domain, and whether the domain is ours.
    pub async fn catch_all(&self, domain: &Domain) -> Result<Arc<LookupResponse>, CallError> {
        self.lookup(format!("@{domain}")).await
    }

    /// What the directory holds for a folded address.
    pub async fn lookup(&self, address: String) -> Result<Arc<LookupResponse>, CallError> {
        self.store.cached_lookup(address).await
    }

    /// The store behind it.
    pub fn store(&self) -> &StoreClient {
        &self.store
    }
}
