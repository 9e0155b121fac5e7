//! Finds the TLSA records of a domain's hosts (RFC 7672 section 2.2).

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt as _;
use futures::future::BoxFuture;
use postino_proto::routing::v1::Tlsa;
use tokio::sync::OnceCell;
use tokio::time::{Instant, timeout};

use super::dnssec::Dnssec;
use super::metrics::PolicyMetrics;
use crate::config::RoutingConfig;
use crate::dns::validator::Validated;
use crate::failed_hosts::{FailedHosts, HostLookup};
use crate::stages::Stages;

/// The most hosts of one domain whose TLSA records are looked up. Others get no mail.
const MAX_HOSTS: usize = 64;

/// The DANE status of a destination.
#[derive(Debug, Clone, PartialEq)]
pub(super) enum Dane {
    /// The MX records are unsigned, or DNSSEC is unavailable.
    Off,
    /// The MX answer is bogus or missing: no host may be used (RFC 7672 section 2.2.1).
    Failed(String),
    /// The hosts of the secure MX answer.
    Hosts(BTreeMap<String, HostDane>),
}

/// The DANE status of one host.
#[derive(Debug, Clone, PartialEq)]
pub(super) enum HostDane {
    /// There are no secure TLSA records.
    Absent,
    /// There are records, none of them usable: TLS is required, unauthenticated (section 2.2).
    Unusable,
    /// The certificate must match. `names` starts with the TLSA base domain.
    Usable {
        records: Vec<Tlsa>,
        names: Vec<String>,
    },
    /// A lookup failed: the host must not be used (section 2.1.2).
    Failed(String),
}

/// Where the host names come from.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) enum Destination {
    /// The MX records of a domain, with the port of their hosts.
    Mx(String, u16),
    /// A configured host and port.
    Host(String, u16),
}

/// A host's status and its TTL, or why the lookup failed.
type HostResult = Result<(HostDane, Duration), String>;

impl HostLookup for HostResult {
    fn is_failed(&self) -> bool {
        self.is_err()
    }

    fn is_usable(&self) -> bool {
        self.is_ok()
    }
}

type Cell = Arc<OnceCell<(Arc<Dane>, Instant)>>;

/// Looks up and caches the DANE status of destinations.
pub(super) struct DaneLookup {
    dnssec: Arc<Dnssec>,
    cache: postino_cache::Cache<Destination, Cell>,
    stages: Stages,
    /// For a lookup with its chain of trust.
    timeout: Duration,
    failed_hosts: FailedHosts<HostResult>,
    config: RoutingConfig,
    metrics: PolicyMetrics,
}

impl DaneLookup {
    pub(super) fn new(dnssec: Arc<Dnssec>, config: &RoutingConfig, metrics: PolicyMetrics) -> Self {
        let cache = postino_cache::Cache::builder(config.cached_domains)
            .time_to_live(config.max_ttl.get())
            .build();
        Self {
            dnssec,
            cache,
            stages: Stages::new(config.max_lookups),
            timeout: config.lookup_timeout.get() * 2,
            failed_hosts: FailedHosts::new(config.cached_domains),
            config: config.clone(),
            metrics,
        }
    }

    /// Concurrent calls for one destination share one lookup.
    pub(super) async fn status(&self, destination: Destination) -> Arc<Dane> {
        let (Destination::Mx(name, _) | Destination::Host(name, _)) = &destination;
        let mut works = self.dnssec.works().await;
        if works.is_none() {
            let lookup = || self.dnssec.works_for(name).boxed();
            works = self.stages.run(self.timeout, lookup).await;
        }
        if works != Some(true) {
            return Arc::new(Dane::Off);
        }
        let stale = |cell: &Cell| cell.get().is_some_and(|(_, end)| *end <= Instant::now());
        let cell = self.cache.get_or_replace(&destination, Arc::default, stale);
        let (dane, _) = cell.get_or_init(|| self.load(&destination)).await;
        Arc::clone(dane)
    }

    async fn load(&self, destination: &Destination) -> (Arc<Dane>, Instant) {
        let config = &self.config;
        let (mut dane, ttl) = self.look_up(destination).await;
        let mut ttl = ttl.clamp(config.min_ttl.get(), config.max_ttl.get());
        let failed = match &dane {
            Dane::Off => false,
            Dane::Failed(_) => true,
            Dane::Hosts(hosts) => hosts.values().any(|h| matches!(h, HostDane::Failed(_))),
        };
        if failed {
            ttl = config.failure_ttl.get();
            // The resolver may have begun to strip signatures.
            if timeout(self.timeout, self.dnssec.probe()).await == Ok(false) {
                dane = Dane::Off;
            }
        }
        self.metrics.validated(match (&dane, failed) {
            (Dane::Off, _) => "insecure",
            (_, true) => "failed",
            (_, false) => "secure",
        });
        (Arc::new(dane), Instant::now() + ttl)
    }

    async fn look_up(&self, destination: &Destination) -> (Dane, Duration) {
        let (Destination::Host(name, _) | Destination::Mx(name, _)) = destination;
        if is_private(name) {
            return (Dane::Off, Duration::MAX);
        }
        let (mut hosts, domains, port, ttl) = match destination {
            Destination::Host(host, port) => (vec![host.clone()], vec![], *port, Duration::MAX),
            Destination::Mx(domain, port) => {
                let lookup = || self.dnssec.validator.mx(domain).boxed();
                let mut mx = match self.in_turn(lookup).await {
                    Ok(mx) if mx.secure => mx,
                    Ok(mx) => return (Dane::Off, mx.ttl),
                    Err(why) => return (Dane::Failed(why), Duration::ZERO),
                };
                if mx.records.is_empty() {
                    // RFC 7672 section 2.2.2: the domain is its own host.
                    mx.records.push((0, domain.clone()));
                }
                let domains = vec![domain.clone(), mx.canonical];
                mx.records.sort();
                let hosts = mx.records.into_iter().map(|(_, host)| host);
                (hosts.collect(), domains, *port, mx.ttl)
            }
        };
        // The null MX names no host.
        hosts.retain(|host| !host.is_empty());
        hosts.truncate(MAX_HOSTS);
        let (mut lookups, domains) = (Vec::new(), &domains);
        for host in &hosts {
            let lookup = self.in_turn(move || self.host(host, port, domains).boxed());
            lookups.push((host.clone(), lookup.boxed()));
        }
        let results = self.failed_hosts.join(lookups).await;
        let (statuses, ttls): (Vec<_>, Vec<_>) = results
            .into_iter()
            .map(|found| found.unwrap_or_else(|why| (HostDane::Failed(why), Duration::ZERO)))
            .unzip();
        let ttl = ttls.into_iter().fold(ttl, Duration::min);
        (Dane::Hosts(hosts.into_iter().zip(statuses).collect()), ttl)
    }

    async fn host(&self, host: &str, port: u16, domains: &[String]) -> HostResult {
        // RFC 7672 section 2.2: DANE does not apply to an IP address.
        if host.parse::<IpAddr>().is_ok() {
            return Ok((HostDane::Absent, Duration::MAX));
        }
        let address = self.dnssec.validator.host(host).await?;
        let mut ttl = address.ttl;
        for base in base_domains(host, &address) {
            let tlsa = self.dnssec.validator.tlsa(base, port).await?;
            ttl = ttl.min(tlsa.ttl);
            if tlsa.secure && !tlsa.records.is_empty() {
                return Ok((requirement(tlsa.records, base, domains), ttl));
            }
        }
        Ok((HostDane::Absent, ttl))
    }

    async fn in_turn<'a, T>(
        &self,
        lookup: impl Fn() -> BoxFuture<'a, Result<T, String>>,
    ) -> Result<T, String> {
        let result = self.stages.run(self.timeout, lookup).await;
        result.unwrap_or_else(|| Err("the DNSSEC lookup timed out".to_owned()))
    }
}

/// Where to look for TLSA records, in order (RFC 7672 section 2.2.2). An unsigned host gets no TLSA
/// query, because some name servers of unsigned zones fail it.
fn base_domains<'a>(host: &'a str, address: &'a Validated<()>) -> Vec<&'a str> {
    if address.secure && address.canonical != host {
        return vec![&address.canonical, host];
    }
    address.starts_secure.then_some(host).into_iter().collect()
}

fn requirement(mut records: Vec<Tlsa>, base: &str, domains: &[String]) -> HostDane {
    // RFC 7672 section 3.1.3: the PKIX usages 0 and 1 are unusable for SMTP.
    records.retain(|record| {
        matches!(record.usage, 2 | 3)
            && record.selector <= 1
            && matches!(
                (record.matching_type, record.data.len()),
                (0, 1..) | (1, 32) | (2, 64)
            )
    });
    if records.is_empty() {
        return HostDane::Unusable;
    }
    // The queue compares records to reuse a connection, and name servers rotate them.
    records.sort_by_key(|r| (r.usage, r.selector, r.matching_type, r.data.clone()));
    let mut names = vec![base.to_owned()];
    if records.iter().any(|record| record.usage == 2) {
        names.extend_from_slice(domains);
        names.dedup();
    }
    HostDane::Usable { records, names }
}

/// Whether a name is below a suffix of private networks. The root zone proves that these do not exist, so
/// every answer for them would be bogus.
fn is_private(name: &str) -> bool {
    const SUFFIXES: [&str; 9] = [
        ".corp",
        ".home",
        ".home.arpa",
        ".internal",
        ".intranet",
        ".lan",
        ".local",
        ".localdomain",
        ".private",
    ];
    let name = format!(".{name}");
    SUFFIXES.iter().any(|suffix| name.ends_with(suffix))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tlsa(usage: u32, selector: u32, matching_type: u32, length: usize) -> Tlsa {
        Tlsa {
            usage,
            selector,
            matching_type,
            data: vec![7; length].into(),
        }
    }

    #[test]
    fn unusable_records_are_dropped() {
        let unusable = vec![
            tlsa(0, 0, 1, 32),
            tlsa(1, 1, 1, 32),
            tlsa(3, 2, 1, 32),
            tlsa(3, 1, 3, 32),
            tlsa(3, 1, 1, 31),
            tlsa(3, 1, 0, 0),
        ];
        let domains = ["a.test".to_owned()];
        let of = |records| requirement(records, "mx.test", &domains);
        assert_eq!(of(unusable.clone()), HostDane::Unusable);
        let usable = |record, names: &[&str]| HostDane::Usable {
            records: vec![record],
            names: names.iter().map(|&name| name.to_owned()).collect(),
        };
        let (ee, ta) = (tlsa(3, 1, 1, 32), tlsa(2, 0, 2, 64));
        let mixed = [unusable, vec![ee.clone()]].concat();
        assert_eq!(of(mixed), usable(ee, &["mx.test"]));
        assert_eq!(of(vec![ta.clone()]), usable(ta, &["mx.test", "a.test"]));
    }

    #[test]
    fn private_suffixes_are_not_validated() {
        assert!(is_private("mail.corp.internal") && is_private("lan"));
        assert!(!is_private("lan.example.org") && !is_private("example.milan"));
    }
}
