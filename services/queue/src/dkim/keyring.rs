//! The active keys of domains, parsed once. The store's client caches their records.

use std::sync::Arc;

use postino_cache::Cache;
use postino_dkim::{Selector, SigningKey};
use postino_proto::store::v1::{DkimKey, DkimKeyState};
use postino_types::Domain;

use crate::ports::{CallError, Store};

/// Domains in the cache.
const CAPACITY: u64 = 10_000;

/// The keys with which a domain signs: at least one.
pub(crate) struct DomainKeys {
    pub(crate) domain: String,
    pub(crate) keys: Vec<(Selector, SigningKey)>,
}

/// Keys as they are stored, and what they parse to.
struct Parsed {
    stored: Vec<DkimKey>,
    keys: Option<Arc<DomainKeys>>,
}

/// Reads keys from the store. Clones share the cache.
#[derive(Clone)]
pub(crate) struct Keyring {
    store: Arc<dyn Store>,
    cache: Cache<String, Arc<Parsed>>,
}

impl Keyring {
    pub(crate) fn new(store: Arc<dyn Store>) -> Self {
        let cache = Cache::new(CAPACITY);
        Self { store, cache }
    }

    /// The keys of exactly this domain.
    pub(crate) async fn of(&self, domain: &str) -> Result<Option<Arc<DomainKeys>>, CallError> {
        let stored = self.store.dkim_keys(domain).await?.keys;
        if let Some(parsed) = self.cache.get(domain).filter(|it| it.stored == stored) {
            return Ok(parsed.keys.clone());
        }
        let parse = |key: &DkimKey| {
            let selector = key.selector.parse().ok()?;
            Some((selector, SigningKey::from_pkcs8(&key.private_key).ok()?))
        };
        let active = stored
            .iter()
            .filter(|key| key.state() == DkimKeyState::Active);
        let Some(keys) = active.map(parse).collect::<Option<Vec<_>>>() else {
            return Err(CallError::Refused(format!(
                "a DKIM key of {domain} is damaged"
            )));
        };
        let found = (!keys.is_empty()).then(|| {
            let domain = domain.to_owned();
            Arc::new(DomainKeys { domain, keys })
        });
        let keys = found.clone();
        self.cache
            .insert(domain.to_owned(), Arc::new(Parsed { stored, keys }));
        Ok(found)
    }

    /// The keys of this domain, or else of the nearest parent that has some. A parent's signature
    /// aligns in DMARC's default mode (RFC 7489 section 3.1.1).
    pub(crate) async fn enclosing(
        &self,
        domain: &Domain,
    ) -> Result<Option<Arc<DomainKeys>>, CallError> {
        let mut name = domain.as_str();
        loop {
            if let Some(keys) = self.of(name).await? {
                return Ok(Some(keys));
            }
            match name.split_once('.') {
                Some((_, parent)) if parent.contains('.') => name = parent,
                _ => return Ok(None),
            }
        }
    }
}
