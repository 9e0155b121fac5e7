//! What the clients of a process ask about endpoints that do not answer. `link` finds out.

use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use postino_telemetry::{Registry, Role};
use tokio::time::sleep;

use super::{Channels, Way};
use crate::link::Link;

/// How long a call waits for a successful probe if all its endpoints are silent, and how often it looks.
const PROBE_WAIT: Duration = Duration::from_secs(1);
const LOOK: Duration = Duration::from_millis(25);
/// The least age of a connection that is replaced on request.
const RECONNECT: Duration = Duration::from_millis(250);

impl Channels {
    /// Asks the endpoint's link; false or `None` if there is none.
    fn link_says<T: Default>(&self, endpoint: &str, role: Role, question: fn(&Link) -> T) -> T {
        let known = self.shared.lock();
        let open = known.open.get(&role);
        let link = open.and_then(|open| open.get(&*self.plain(endpoint)));
        link.map(|link| question(link)).unwrap_or_default()
    }

    /// The address to which the endpoint's connection leads, while that is open.
    pub(crate) fn address(&self, endpoint: &str, role: Role) -> Option<IpAddr> {
        self.link_says(endpoint, role, Link::address)
    }

    /// Whether the last connection to the endpoint has failed, and no probe has succeeded since.
    pub(crate) fn is_skipped(&self, endpoint: &str, role: Role) -> bool {
        self.link_says(endpoint, role, Link::is_skipped)
    }

    /// Whether the endpoint is skipped, and a call to it would wait for a timeout.
    pub fn is_silent(&self, endpoint: &str, role: Role) -> bool {
        self.link_says(endpoint, role, Link::is_silent)
    }

    /// Whether the endpoint is skipped, and a probe has just failed.
    pub(crate) fn has_failed_probe(&self, endpoint: &str, role: Role) -> bool {
        self.link_says(endpoint, role, Link::has_failed_probe)
    }

    /// Replaces the endpoint's connection. If its name stands for several pods, the new one may lead to another.
    pub(crate) fn reconnect(&self, endpoint: &str, role: Role) {
        let now = Instant::now();
        if let Ok(Way::Network(link)) = self.way(endpoint, role, now) {
            link.renew_after(RECONNECT, now);
        }
    }

    /// Returns after a probe has failed. Only one task of a process may wait here.
    pub(crate) async fn failed_probe(&self) {
        self.shared.failures.notified().await;
    }

    /// Whether a call that cannot be repeated should go to the endpoint. An untried one is probed first.
    #[postino_boxed::boxed]
    pub(crate) async fn answers(&self, endpoint: &str, role: Role) -> bool {
        match self.way(endpoint, role, Instant::now()) {
            Ok(Way::Network(link)) => link.answers().await,
            // The call itself reports an invalid endpoint.
            Ok(Way::Within(_)) | Err(_) => true,
        }
    }

    /// One of the endpoints that are not skipped, by `turn`; of all, if all are. `None` if there are none.
    pub(crate) async fn choose<'a>(
        &self,
        endpoints: &'a [String],
        role: Role,
        turn: usize,
    ) -> Option<&'a str> {
        let mut waited = Duration::ZERO;
        loop {
            let answering = endpoints.iter().filter(|it| !self.is_skipped(it, role));
            let answering: Vec<_> = answering.collect();
            if let Some(place) = turn.checked_rem(answering.len()) {
                return Some(answering[place]);
            }
            let any = &endpoints[turn.checked_rem(endpoints.len())?];
            // One name may stand for several pods: a probe soon finds another one.
            if waited >= PROBE_WAIT || !self.is_silent(any, role) {
                return Some(any);
            }
            sleep(LOOK).await;
            waited += LOOK;
        }
    }

    /// Exports `postino_client_endpoint_down` and `postino_client_control_shard_calls_total`.
    pub fn register(&self, registry: &Registry) {
        let channels = self.clone();
        registry.source(move |exposition| {
            let calls = channels.shared.control_calls.load(Ordering::Relaxed);
            let help = "Calls to shard 0 by the store client and for status reports";
            exposition
                .counter("postino_client_control_shard_calls", help)
                .put(&[], calls);
            let help = "1 while this process skips an endpoint that does not answer";
            let mut samples = exposition.gauge("postino_client_endpoint_down", help);
            for (role, endpoint, link) in channels.links() {
                if let Some(is_skipped) = link.gauge() {
                    let labels = [("role", role.as_str()), ("endpoint", endpoint.as_str())];
                    samples.put(&labels, u8::from(is_skipped));
                }
            }
        });
    }

    fn links(&self) -> Vec<(Role, String, Arc<Link>)> {
        let mut links = Vec::new();
        for (role, open) in &self.shared.lock().open {
            links.extend(
                open.iter()
                    .map(|(at, it)| (*role, at.clone(), Arc::clone(it))),
            );
        }
        links.sort_by(|a, b| (a.0, &a.1).cmp(&(b.0, &b.1)));
        links
    }
}
