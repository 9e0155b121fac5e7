//! The addresses of our own services, also while the name server is silent.

use std::collections::HashMap;
use std::future::Future;
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Context, Poll};
use std::time::{Duration, Instant};

use dns_lookup::{LookupError, LookupErrorKind};
use futures::future::BoxFuture;
use hyper_util::client::legacy::connect::dns::Name;
use tokio::sync::Semaphore;
use tokio::task::spawn_blocking;
use tokio::time::timeout;
use tower::Service;

/// How long the name server may take before the addresses count that it gave last.
const PATIENCE: Duration = Duration::from_millis(500);
/// Names remembered at most.
const KEPT: usize = 1024;
/// How long names that nobody has dialled are not asked for again: less than `store_client.topology_refresh`,
/// which asks for them each time. Pods change their addresses.
const AGAIN: Duration = Duration::from_secs(1);
/// Each question to a silent name server holds a thread for some seconds.
static ASKING: Semaphore = Semaphore::const_new(16);

type Addresses = Vec<SocketAddr>;

/// Asks the system, and remembers what it said: most services are where they were. Clones share what they
/// know.
#[derive(Debug, Clone, Default)]
pub(crate) struct Names {
    known: Arc<Mutex<HashMap<String, Addresses>>>,
    /// When names were last learned ahead of need; held while they are.
    learned: Arc<Mutex<Option<Instant>>>,
}

impl Names {
    pub(crate) fn last(&self, name: &str) -> Option<Addresses> {
        let known = self.known.lock().unwrap_or_else(PoisonError::into_inner);
        known.get(name).cloned()
    }

    fn remember(&self, name: String, addresses: Addresses) {
        let mut known = self.known.lock().unwrap_or_else(PoisonError::into_inner);
        if known.len() >= KEPT {
            known.clear();
        }
        known.insert(name, addresses);
    }

    /// Asks for names that may have to be dialled when no name server answers any more: one after another, and
    /// not if that was done a moment ago, or still is. Blocks its thread.
    pub(crate) fn learn(&self, names: Vec<String>) {
        let Ok(mut learned) = self.learned.try_lock() else {
            return;
        };
        if learned.is_some_and(|at| at.elapsed() < AGAIN) {
            return;
        }
        for name in names {
            if let Ok(found) = look_up(&name) {
                self.remember(name, found);
            }
        }
        *learned = Some(Instant::now());
    }

    /// Resolves a name, with its last addresses as the fallback.
    pub(crate) fn addresses(&self, name: String) -> BoxFuture<'static, io::Result<Addresses>> {
        let asked = name.clone();
        let lookup = async move { spawn_blocking(move || look_up(&asked)).await? };
        Box::pin(self.clone().resolve(name, lookup))
    }

    /// Where a name leads, as `lookup` says; else as it did last.
    async fn resolve(
        self,
        name: String,
        lookup: impl Future<Output = io::Result<Addresses>> + Send + 'static,
    ) -> io::Result<Addresses> {
        let last = self.last(&name);
        // An answer that comes late is worth remembering.
        let asked = tokio::spawn(async move {
            let _turn = ASKING.acquire().await.map_err(io::Error::other)?;
            let found = lookup.await?;
            self.remember(name, found.clone());
            Ok(found)
        });
        let Some(last) = last else {
            return asked.await.map_err(io::Error::other)?;
        };
        match timeout(PATIENCE, asked).await {
            Ok(Ok(Err(error))) if error.kind() != io::ErrorKind::TimedOut => Err(error),
            Ok(Ok(Ok(found))) => Ok(found),
            _ => Ok(last),
        }
    }
}

/// Asks getaddrinfo, whose error codes the standard library does not give. Blocks its thread.
fn look_up(name: &str) -> io::Result<Addresses> {
    let found = dns_lookup::lookup_host(name).map_err(lookup_error)?;
    // The connector sets the port.
    Ok(found.map(|address| SocketAddr::new(address, 0)).collect())
}

/// `TimedOut` means that no name server has answered, and `NotFound` that the name does not exist.
fn lookup_error(error: LookupError) -> io::Error {
    match error.kind() {
        LookupErrorKind::Again => io::Error::new(io::ErrorKind::TimedOut, io::Error::from(error)),
        LookupErrorKind::NoName => io::Error::new(io::ErrorKind::NotFound, io::Error::from(error)),
        _ => error.into(),
    }
}

impl Service<Name> for Names {
    type Response = std::vec::IntoIter<SocketAddr>;
    type Error = io::Error;
    type Future = Pin<Box<dyn Future<Output = io::Result<Self::Response>> + Send>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, name: Name) -> Self::Future {
        let found = self.addresses(name.as_str().to_owned());
        Box::pin(async move { Ok(found.await?.into_iter()) })
    }
}

#[cfg(test)]
mod tests {
    use std::future::{pending, ready};

    use super::*;

    /// Every other refresh asked for no names: pods that had moved were looked for where they had been.
    #[test]
    fn names_are_learned_at_each_refresh() {
        let refresh = crate::StoreClientConfig::default().topology_refresh;
        assert!(AGAIN * 2 < refresh.get());
    }

    /// With both of its name servers on a node that lost its power, a cluster took no mail for a minute.
    #[tokio::test]
    async fn the_last_addresses_count_while_no_name_server_answers() {
        let names = Names::default();
        let first: Addresses = vec!["192.0.2.1:0".parse().expect("valid")];
        let second: Addresses = vec!["192.0.2.2:0".parse().expect("valid")];
        let resolve = |lookup| names.clone().resolve("store-0".to_owned(), lookup);
        let silent = || Box::pin(pending()) as Pin<Box<dyn Future<Output = _> + Send>>;
        let says = |answer: io::Result<Addresses>| Box::pin(ready(answer)) as _;
        assert!(
            resolve(says(Err(io::ErrorKind::NotFound.into())))
                .await
                .is_err()
        );
        assert_eq!(
            resolve(says(Ok(first.clone()))).await.expect("known"),
            first
        );
        assert_eq!(resolve(silent()).await.expect("remembered"), first);
        // EAI_AGAIN and EAI_NONAME on Linux.
        let failed = says(Err(lookup_error(LookupError::new(-3))));
        assert_eq!(resolve(failed).await.expect("remembered"), first);
        let gone = says(Err(lookup_error(LookupError::new(-2))));
        assert!(resolve(gone).await.is_err());
        assert_eq!(
            resolve(says(Ok(second.clone()))).await.expect("known"),
            second
        );
        assert_eq!(resolve(silent()).await.expect("remembered"), second);
    }
}
