//! Relay domains: mail for them is accepted from any client and passed on, as a gateway or a backup
//! MX does. The next hop is asked first whether a recipient exists, so that mail for unknown ones is
//! refused here and causes no bounce.

mod callout;
mod old_server;

use std::sync::Arc;
use std::time::{Duration, Instant};

use postino_cache::Cache;
use postino_config::outbound::{DomainPattern, OutboundConfig};
use postino_net::ClientTls;
use postino_proto::routing::v1::Route;
use postino_telemetry::metric::{Counter, Family, Labels};
use postino_telemetry::{Registry, Role};
use postino_types::{Domain, EmailAddress, EnhancedStatus, Reply};
use tokio::sync::{OnceCell, Semaphore};
use tokio::time::timeout;

use self::callout::Callout;
pub(crate) use self::old_server::OldServers;
use crate::config::{RoutingConfig, VerifyRecipients};
use crate::outbound::OutboundError;

/// Callouts of one process at once.
const CONCURRENCY: usize = 16;
/// Limit of one callout, with its DNS queries.
const CALLOUT_TIMEOUT: Duration = Duration::from_secs(8);
/// How long a recipient waits for its turn. It outlasts the callouts that find a next hop down.
const TURN_TIMEOUT: Duration = Duration::from_secs(9);
/// Entries of each cache.
const CACHED: u64 = 100_000;

/// What is known of a recipient.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Finding {
    Exists,
    Unknown,
    /// Verification is off.
    Unverified,
    /// The next hop refused the recipient temporarily, or for a reason of policy.
    Deferred,
    /// No next hop answered the question.
    Unreachable,
    /// Accepted mail would bounce: there is no next hop, or it is this server.
    NoRoute,
    /// Too many callouts are running.
    Busy,
}

impl Finding {
    const fn label(self) -> &'static str {
        match self {
            Self::Exists => "exists",
            Self::Unknown => "unknown",
            Self::Unverified => "unverified",
            Self::Deferred => "deferred",
            Self::Unreachable => "unreachable",
            Self::NoRoute => "no_route",
            Self::Busy => "busy",
        }
    }

    /// How long it is cached.
    const fn lifetime(self) -> Duration {
        Duration::from_secs(match self {
            Self::Exists => 86_400,
            Self::Unknown => 600,
            Self::Unverified | Self::Deferred | Self::Unreachable => 30,
            Self::NoRoute | Self::Busy => 0,
        })
    }

    /// The reply that refuses the recipient, if any.
    pub(crate) fn refusal(self, mode: VerifyRecipients) -> Option<Reply> {
        let defer = |subject, detail, text| {
            Reply::new(451, EnhancedStatus::temporary(subject, detail), text)
        };
        Some(match self {
            Self::Exists | Self::Unverified => return None,
            Self::Unreachable if mode != VerifyRecipients::Required => return None,
            Self::Unknown => {
                let text = "the next hop does not know this recipient";
                Reply::new(550, EnhancedStatus::permanent(1, 1), text)
            }
            Self::Deferred => defer(1, 1, "the next hop does not accept this recipient now"),
            Self::Unreachable => defer(4, 1, "the recipient cannot be verified now"),
            Self::NoRoute => defer(3, 5, "this server has no next hop for the domain"),
            Self::Busy => defer(4, 5, "too many recipients are being verified"),
        })
    }
}

/// A finding and the end of its lifetime. Concurrent questions about one address share it.
type Cached = Arc<OnceCell<(Finding, Instant)>>;

/// The relay domains, and what is known of their recipients.
pub(crate) struct RelayDomains {
    domains: Vec<DomainPattern>,
    mode: VerifyRecipients,
    lifetime: fn(Finding) -> Duration,
    callout: Callout,
    turns: Semaphore,
    recipients: Cache<String, Cached>,
    /// Domains whose next hops did not answer a moment ago.
    down: Cache<Domain, ()>,
    findings: Family<Labels<1>, Counter>,
}

impl RelayDomains {
    /// `None` if there are none.
    pub(crate) fn new(
        config: &RoutingConfig,
        outbound: &OutboundConfig,
        hostname: &str,
        registry: &Registry,
    ) -> Result<Option<Self>, OutboundError> {
        let findings: Family<Labels<1>, Counter> = registry.register(
            Role::Routing,
            "relay_recipients",
            "Recipients in relay domains, by what verification found",
            Family::default(),
        );
        findings.get_or_create_owned(&[("outcome", Finding::Exists.label())]);
        if config.relay_domains.is_empty() {
            return Ok(None);
        }
        let domains = config.relay_domains.iter();
        Ok(Some(Self {
            domains: domains
                .filter_map(|text| DomainPattern::parse(text))
                .collect(),
            mode: config.verify_recipients,
            ..Self::verifier(outbound, hostname, findings, Finding::lifetime)?
        }))
    }

    /// Without domains. It requires verification.
    fn verifier(
        outbound: &OutboundConfig,
        hostname: &str,
        findings: Family<Labels<1>, Counter>,
        lifetime: fn(Finding) -> Duration,
    ) -> Result<Self, OutboundError> {
        let down = Cache::builder(CACHED);
        Ok(Self {
            domains: Vec::new(),
            mode: VerifyRecipients::Required,
            lifetime,
            callout: Callout {
                hostname: hostname.to_owned(),
                tls: ClientTls::with_extra_ca(outbound.ca_file.as_deref(), CALLOUT_TIMEOUT)?,
            },
            turns: Semaphore::new(CONCURRENCY),
            recipients: Cache::new(CACHED),
            down: down.time_to_live(lifetime(Finding::Unreachable)).build(),
            findings,
        })
    }

    /// Whether any client may send to this address.
    pub(crate) fn covers(&self, address: &EmailAddress) -> bool {
        let matches = |pattern: &DomainPattern| pattern.rank(Some(address.domain())).is_some();
        // A next hop that trusts this server could read these as a route to another domain.
        self.domains.iter().any(matches) && !address.local().as_str().contains(['%', '!', '@'])
    }

    /// The reply that refuses a recipient, if any. `route` is awaited only if nothing is cached.
    pub(crate) async fn refusal(
        &self,
        address: &EmailAddress,
        route: impl Future<Output = Result<Route, Reply>>,
    ) -> Option<Reply> {
        let finding = self.finding(self.cell(address), address, route).await;
        finding.refusal(self.mode)
    }

    fn cell(&self, address: &EmailAddress) -> Cached {
        let is_stale = |cell: &Cached| cell.get().is_some_and(|(_, end)| *end <= Instant::now());
        self.recipients
            .get_or_replace(&address.to_string(), Arc::default, is_stale)
    }

    async fn finding(
        &self,
        cell: Cached,
        address: &EmailAddress,
        route: impl Future<Output = Result<Route, Reply>>,
    ) -> Finding {
        let found = cell.get_or_init(|| async move {
            let finding = self.find(address, route).await;
            (finding, Instant::now() + (self.lifetime)(finding))
        });
        let (finding, _) = *found.await;
        let labels = [("outcome", finding.label())];
        self.findings.get_or_create(&labels).inc();
        finding
    }

    async fn find(
        &self,
        address: &EmailAddress,
        route: impl Future<Output = Result<Route, Reply>>,
    ) -> Finding {
        let domain = address.domain();
        if self.down.contains_key(domain) {
            return Finding::Unreachable;
        }
        let Ok(Ok(_turn)) = timeout(TURN_TIMEOUT, self.turns.acquire()).await else {
            return Finding::Busy;
        };
        // An earlier callout may have found this while the recipient waited.
        if self.down.contains_key(domain) {
            return Finding::Unreachable;
        }
        let asking = async {
            match route.await {
                Err(reply) if reply.code() >= 500 => {
                    tracing::warn!(%domain, %reply, "a relay domain has no next hop");
                    Some(Finding::NoRoute)
                }
                Err(_) => None,
                Ok(_) if self.mode == VerifyRecipients::Off => Some(Finding::Unverified),
                // A smart host accepts any recipient.
                Ok(route) if !route.smart_host.is_empty() => Some(Finding::Unreachable),
                Ok(route) => self.callout.ask(&route, address).await,
            }
        };
        let finding = timeout(CALLOUT_TIMEOUT, asking).await.ok().flatten();
        finding.unwrap_or_else(|| {
            tracing::warn!(%domain, "no next hop of a relay domain answers");
            self.down.insert(domain.clone(), ());
            Finding::Unreachable
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn relay_domains() -> RelayDomains {
        let config = RoutingConfig {
            relay_domains: vec!["a.test".into(), ".b.test".into()],
            ..RoutingConfig::default()
        };
        let outbound = OutboundConfig::default();
        let made = RelayDomains::new(&config, &outbound, "mx.test", &Registry::new());
        made.expect("valid").expect("configured")
    }

    #[test]
    fn only_plain_addresses_of_listed_domains_are_relayed() {
        let domains = relay_domains();
        for (address, expected) in [
            ("x@A.test", true),
            ("x@in.b.test", true),
            ("x@b.test", false),
            ("x@in.a.test", false),
            ("x%far.test@a.test", false),
            ("far.test!x@a.test", false),
            ("\"x@far.test\"@a.test", false),
        ] {
            let parsed = address.parse().expect("an address");
            assert_eq!(domains.covers(&parsed), expected, "{address}");
        }
    }

    #[tokio::test]
    async fn a_recipient_without_a_free_turn_is_deferred() {
        let domains = relay_domains();
        domains.turns.close();
        let address = "x@a.test".parse().expect("an address");
        let refusal = domains.refusal(&address, std::future::pending()).await;
        assert_eq!(refusal.map(|reply| reply.code()), Some(451));
    }

    #[tokio::test]
    async fn a_domain_that_is_down_needs_no_turn() {
        let domains = relay_domains();
        domains.turns.close();
        let address: EmailAddress = "x@a.test".parse().expect("an address");
        domains.down.insert(address.domain().clone(), ());
        let finding = domains.find(&address, std::future::pending()).await;
        assert_eq!(finding, Finding::Unreachable);
    }

    #[test]
    fn a_callout_ends_before_its_caller_gives_up() {
        let limit = postino_client::RoutingClientConfig::default().attempt_timeout;
        assert!(TURN_TIMEOUT + CALLOUT_TIMEOUT < limit.get());
    }
}
