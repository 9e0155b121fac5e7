//! The accounts and groups of a domain. A process reads them again only after the directory has changed.

use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use postino_proto::directory::SENDERS;
use postino_proto::store::v1::{ListPrincipalsRequest, PrincipalEntry};
use tokio::time::Instant;

use super::{lock, no_answer};
use crate::{CallError, StoreClient};

/// A longer listing is read again in the background, and at most once per interval.
const SHORT: usize = 1000;
const INTERVAL: Duration = Duration::from_secs(60);

/// A domain's groups and its active accounts that are not disabled, with shared mailboxes and rooms.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct Colleagues {
    /// Sorted by address. `shard` is not set.
    pub entries: Vec<PrincipalEntry>,
    /// A hash of the entries, which is the same in every process.
    pub version: u64,
}

#[derive(Clone)]
struct Listing {
    colleagues: Arc<Colleagues>,
    /// The last change of the directory that it contains.
    change: (u64, u64),
    read: Instant,
}

#[derive(Default)]
struct Domain {
    listing: Mutex<Option<Listing>>,
    /// Held while the listing is read.
    reading: Arc<tokio::sync::Mutex<()>>,
}

#[derive(Default)]
pub(super) struct Listings(Mutex<HashMap<String, Arc<Domain>>>);

impl StoreClient {
    /// The colleagues in a local domain, as of at most [`ABSENCE_MEMORY`](crate::ABSENCE_MEMORY) ago.
    /// Beyond 1,000 entries, the caller gets the previous listing while a new one is read. Empty below
    /// feature level 9.
    #[postino_boxed::boxed]
    pub async fn cached_colleagues(&self, domain: &str) -> Result<Arc<Colleagues>, CallError> {
        // Any question brings the news of all changes.
        self.cached_principal(0).await?;
        if self.has_old_stores() {
            return Ok(Arc::default());
        }
        let (state, name) = (&self.0.directory, domain.to_lowercase());
        let change = state.known.last_change(SENDERS);
        let domain = Arc::clone(lock(&state.colleagues.0).entry(name.clone()).or_default());
        let (listing, reading) = (lock(&domain.listing).clone(), Arc::clone(&domain.reading));
        let client = self.clone();
        // A task of its own, so that a cancelled request wastes no read.
        let refresh = |guard: tokio::sync::OwnedMutexGuard<()>| {
            tokio::spawn(async move {
                let _guard = guard;
                client.refresh_colleagues(name, &domain, change).await
            })
        };
        match listing {
            Some(it) if it.change >= change || state.outage.is_suspected() => Ok(it.colleagues),
            Some(it) if it.colleagues.entries.len() > SHORT => {
                if it.read.elapsed() >= INTERVAL
                    && let Ok(guard) = reading.try_lock_owned()
                {
                    drop(refresh(guard));
                }
                Ok(it.colleagues)
            }
            _ => refresh(reading.lock_owned().await)
                .await
                .map_err(|_| no_answer())?,
        }
    }

    #[postino_boxed::boxed]
    async fn refresh_colleagues(
        &self,
        name: String,
        domain: &Domain,
        change: (u64, u64),
    ) -> Result<Arc<Colleagues>, CallError> {
        let listing = lock(&domain.listing).clone();
        if let Some(listing) = listing.filter(|it| it.change >= change) {
            return Ok(listing.colleagues);
        }
        let mut request = ListPrincipalsRequest {
            domain: name,
            ..ListPrincipalsRequest::default()
        };
        let mut found = Colleagues::default();
        loop {
            let page = self.list_principals(request.clone()).await?;
            found.version = found.version.wrapping_add(page.digest);
            found.entries.extend(page.principals);
            if page.next.is_empty() {
                break;
            }
            request.after = page.next;
        }
        found.entries.sort_by(|a, b| a.address.cmp(&b.address));
        let colleagues = Arc::new(found);
        *lock(&domain.listing) = Some(Listing {
            colleagues: Arc::clone(&colleagues),
            change,
            read: Instant::now(),
        });
        Ok(colleagues)
    }
}
