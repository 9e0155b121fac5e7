//! Callouts to the old servers of split domains.

use std::collections::HashSet;
use std::net::IpAddr;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use postino_config::outbound::OutboundConfig;
use postino_proto::routing::v1::Route;
use postino_telemetry::metric::{Counter, Family, Labels};
use postino_telemetry::{Registry, Role};
use postino_types::{EmailAddress, Reply};

use super::{Finding, RelayDomains};
use crate::outbound::OutboundError;

/// What is known of the recipients at old servers.
pub(crate) struct OldServers {
    verifier: RelayDomains,
    /// The folded addresses whose callouts are running.
    running: Mutex<HashSet<String>>,
    /// Whether ingress counts an address as an internal server.
    pub(crate) is_internal: Box<dyn Fn(IpAddr) -> bool + Send + Sync>,
}

/// Mailboxes come and go during a move. A refusal is forgotten before a switch is in force.
fn lifetime(finding: Finding) -> Duration {
    match finding {
        Finding::Exists => Duration::from_secs(3_600),
        Finding::Unreachable => Duration::from_secs(5),
        Finding::NoRoute | Finding::Busy => Duration::ZERO,
        _ => postino_client::DIRECTORY_MEMORY / 2,
    }
}

/// A callout's entry in `running`, which also ends if the callout is cancelled.
struct Running<'a>(&'a OldServers, String);

impl Drop for Running<'_> {
    fn drop(&mut self) {
        self.0.running().remove(&self.1);
    }
}

impl OldServers {
    pub(crate) fn new(
        outbound: &OutboundConfig,
        hostname: &str,
        is_internal: Box<dyn Fn(IpAddr) -> bool + Send + Sync>,
        registry: &Registry,
    ) -> Result<Self, OutboundError> {
        let findings: Family<Labels<1>, Counter> = registry.register(
            Role::Routing,
            "split_recipients",
            "Recipients at the old servers of split domains, by what verification found",
            Family::default(),
        );
        findings.get_or_create_owned(&[("outcome", Finding::Exists.label())]);
        Ok(Self {
            verifier: RelayDomains::verifier(outbound, hostname, findings, lifetime)?,
            running: Mutex::default(),
            is_internal,
        })
    }

    fn running(&self) -> MutexGuard<'_, HashSet<String>> {
        self.running.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether the old server is being asked about an address now.
    pub(crate) fn is_asking(&self, address: &EmailAddress) -> bool {
        self.running().contains(&address.folded())
    }

    /// `route` is awaited only if nothing is cached.
    pub(crate) async fn verify(
        &self,
        address: &EmailAddress,
        route: impl Future<Output = Result<Route, Reply>>,
    ) -> Finding {
        let cell = self.verifier.cell(address);
        let is_first = !cell.initialized() && self.running().insert(address.folded());
        let _running = is_first.then(|| Running(self, address.folded()));
        self.verifier.finding(cell, address, route).await
    }
}
