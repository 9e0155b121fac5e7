//! Remembers MX hosts whose lookup has failed, so that a silent one does not delay every route of its domain.

use std::time::Duration;

use futures::future::{BoxFuture, join_all};
use tokio::sync::watch;
use tokio::time::sleep;

/// How long a route waits for such a host after a preferred host has turned out to be usable.
const GRACE: Duration = Duration::from_secs(1);
/// After this time, the host gets its whole timeout again.
const MEMORY: Duration = Duration::from_secs(60);

/// The result of a host's lookup.
pub(crate) trait HostLookup {
    fn is_failed(&self) -> bool;
    fn is_usable(&self) -> bool;
}

/// The last failure of each host.
pub(crate) struct FailedHosts<T>(postino_cache::Cache<String, T>);

impl<T: HostLookup + Clone + Send + Sync + 'static> FailedHosts<T> {
    pub(crate) fn new(hosts: u64) -> Self {
        let cache = postino_cache::Cache::builder(hosts).time_to_live(MEMORY);
        Self(cache.build())
    }

    /// Runs the lookups of a domain's hosts, which are in order of preference. A host that misses its grace
    /// repeats its last failure.
    pub(crate) async fn join(&self, lookups: Vec<(String, BoxFuture<'_, T>)>) -> Vec<T> {
        let best_usable = watch::Sender::new(usize::MAX);
        let mut running = Vec::new();
        for (rank, (host, lookup)) in lookups.into_iter().enumerate() {
            running.push(self.look_up(rank, host, lookup, &best_usable));
        }
        join_all(running).await
    }

    async fn look_up(
        &self,
        rank: usize,
        host: String,
        lookup: BoxFuture<'_, T>,
        best_usable: &watch::Sender<usize>,
    ) -> T {
        let given_up = async {
            let failure = self.0.get(&host)?;
            let mut best = best_usable.subscribe();
            best.wait_for(|best| *best < rank).await.ok()?;
            sleep(GRACE).await;
            Some(failure)
        };
        let result = tokio::select! {
            biased;
            result = lookup => result,
            Some(failure) = given_up => return failure,
        };
        if result.is_usable() {
            best_usable.send_modify(|best| *best = rank.min(*best));
        }
        match result.is_failed() {
            true => self.0.insert(host, result.clone()),
            false => self.0.invalidate(&host),
        }
        result
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;

    use super::*;

    impl HostLookup for bool {
        fn is_failed(&self) -> bool {
            !self
        }

        fn is_usable(&self) -> bool {
            *self
        }
    }

    #[tokio::test]
    async fn only_a_host_that_has_failed_behind_a_usable_one_is_given_up_early() {
        let hosts = FailedHosts::new(10);
        let host = |name: &str, delay: Duration, result: bool| {
            (name.to_owned(), sleep(delay).map(move |()| result).boxed())
        };
        let (quick, slow) = (Duration::ZERO, GRACE + GRACE / 10);
        let failing = vec![host("a", quick, false), host("b", quick, false)];
        assert_eq!(hosts.join(failing).await, [false, false]);
        let ok = || host("ok", quick, true);
        let (silent, preferred, new) = tokio::join!(
            hosts.join(vec![ok(), host("a", Duration::MAX, true)]),
            hosts.join(vec![host("b", slow, true), ok()]),
            hosts.join(vec![ok(), host("c", slow, true)]),
        );
        assert_eq!(silent, [true, false]);
        assert_eq!([preferred, new], [[true, true]; 2]);
    }
}
