//! The flows that wait for a domain's route.
//!
//! Calls for one domain share its lookups. A lookup therefore takes the first turn of any of their flows:
//! otherwise a sender would wait behind the backlog of the sender that asked first.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use postino_scheduler::{Permit, Permits};
use postino_types::Flow;
use tokio::sync::watch;

/// The most flows whose turns one lookup waits for.
const MAX_FLOWS: usize = 16;
/// How many of them may belong to one customer.
const CUSTOMER_FLOWS: usize = 8;

tokio::task_local! {
    /// Not an argument, because lookups are made behind the [`crate::dns::Dns`] trait.
    static FLOWS: watch::Receiver<Vec<Flow>>;
}

type ByDomain = HashMap<String, watch::Sender<Vec<Flow>>>;

/// The flows of the running calls, by domain. Clones share them.
#[derive(Clone, Default)]
pub(crate) struct Askers(Arc<Mutex<ByDomain>>);

/// One call for a route.
pub(crate) struct Asker {
    flows: watch::Receiver<Vec<Flow>>,
    /// The domain's entry, if this call has made it.
    entry: Option<(Askers, String)>,
}

impl Askers {
    pub(crate) fn join(&self, domain: &str, flow: Flow) -> Asker {
        match self.lock().entry(domain.to_owned()) {
            Entry::Vacant(entry) => Asker {
                flows: entry.insert(watch::Sender::new(vec![flow])).subscribe(),
                entry: Some((self.clone(), domain.to_owned())),
            },
            Entry::Occupied(entry) => {
                entry.get().send_if_modified(|flows| {
                    let customer = flow.of_customer();
                    let own = flows
                        .iter()
                        .filter(|it| it.of_customer() == customer)
                        .count();
                    let is_new =
                        flows.len() < MAX_FLOWS && own < CUSTOMER_FLOWS && !flows.contains(&flow);
                    flows.extend(is_new.then_some(flow));
                    is_new
                });
                let flows = entry.get().subscribe();
                Asker { flows, entry: None }
            }
        }
    }

    fn lock(&self) -> MutexGuard<'_, ByDomain> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Asker {
    /// True for at most one call per domain at a time.
    pub(crate) fn is_first(&self) -> bool {
        self.entry.is_some()
    }

    /// Runs `lookups` in the turns of the domain's flows.
    pub(crate) async fn run<T>(self, lookups: impl Future<Output = T>) -> T {
        FLOWS.scope(self.flows.clone(), lookups).await
    }
}

impl Drop for Asker {
    fn drop(&mut self) {
        if let Some((askers, domain)) = &self.entry {
            askers.lock().remove(domain);
        }
    }
}

/// Waits for the first turn of any flow of the current [`Asker`]. Lookups without one share the default flow.
pub(crate) async fn acquire(permits: &Arc<Permits>) -> Permit {
    let Ok(mut flows) = FLOWS.try_with(Clone::clone) else {
        return permits.acquire(Flow::default()).await;
    };
    let mut requests = FuturesUnordered::new();
    loop {
        for flow in flows.borrow_and_update().iter().skip(requests.len()) {
            requests.push(permits.acquire(*flow));
        }
        tokio::select! {
            biased;
            Some(permit) = requests.next() => return permit,
            Ok(()) = flows.changed() => {}
        }
    }
}
