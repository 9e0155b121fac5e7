//! Section `[routing]`.

use std::net::{IpAddr, SocketAddr};

use postino_config::outbound::DomainPattern;
use postino_config::{Duration, SettingError};
use postino_types::EmailAddress;
use serde::{Deserialize, Serialize};

use crate::transport::{TransportError, Transports};

/// Section `[routing]`: recipient resolution and next-hop selection.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct RoutingConfig {
    /// The transport map: "DOMAIN=HOST:PORT" for one domain, ".DOMAIN=HOST:PORT" for all below it,
    /// "*=HOST:PORT" for all other domains (a smart host). HOST is looked up by address, not by MX.
    /// "DOMAIN=lmtp://HOST:PORT" delivers by LMTP. "ADDRESS=HOST:PORT" routes one recipient, even in a
    /// hosted domain.
    pub routes: Vec<String>,
    /// Domains that are not hosted here, but whose mail is accepted from any client and passed on, as a
    /// gateway or backup MX: "DOMAIN", or ".DOMAIN" for its subdomains. See deploy/docs/routing.md.
    pub relay_domains: Vec<String>,
    /// Whether the next hop is asked about a recipient in a relay domain. While it does not answer,
    /// "if-reachable" accepts the recipient and "required" defers it. "off" accepts every recipient.
    pub verify_recipients: VerifyRecipients,
    /// The name server, ADDR or ADDR:PORT. Unset: the system's name servers, or this machine if it
    /// has none.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[serde(deserialize_with = "postino_config::name_server::deserialize")]
    pub dns: Option<SocketAddr>,
    /// The recipient of postmaster mail when the domain has no account, alias or catch-all for it.
    /// It applies to every hosted domain. If this is unset or undeliverable, the mail goes to the oldest
    /// account of the domain, then of its organisation, then to the quarantine. An address in example.org
    /// counts only if that domain is hosted. Postmaster mail is accepted even over quota (RFC 5321
    /// section 4.5.1).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub postmaster: Option<String>,
    /// The public addresses of this server. Mail is never sent to a host with one of them, which
    /// prevents loops.
    pub own_addresses: Vec<IpAddr>,
    /// Whether mail that an alias forwards to another server gets a sender in the alias's domain (SRS), so
    /// that it passes SPF there. Bounces to that address go back to the original sender.
    pub srs: bool,
    /// Maximum nesting depth of aliases.
    pub alias_depth: usize,
    /// Maximum targets of one address after alias expansion.
    pub alias_targets: usize,
    /// The SMTP port of hosts found in DNS; other than 25 for tests only.
    pub smtp_port: u16,
    /// The IP address families used for delivery.
    pub address_families: AddressFamilies,
    /// Maximum MX hosts per domain. The least preferred ones are dropped.
    pub max_hosts: usize,
    /// Maximum addresses per host.
    pub max_addresses: usize,
    /// Minimum time that a domain's route is cached, regardless of DNS TTLs.
    pub min_ttl: Duration,
    /// Maximum time that a domain's route is cached, regardless of DNS TTLs.
    pub max_ttl: Duration,
    /// How long a failed lookup is cached.
    pub failure_ttl: Duration,
    /// Maximum number of domains in the route cache.
    pub cached_domains: u64,
    /// Timeout for one query to one name server.
    pub dns_timeout: Duration,
    /// Attempts of one query at each name server, the first one included.
    pub dns_attempts: usize,
    /// Total timeout for one lookup. Waiting for its turn does not count.
    pub lookup_timeout: Duration,
    /// Maximum concurrent lookups of each age: new, over 0.5 s, and over 2.5 s.
    /// Further lookups wait, and senders take turns.
    pub max_lookups: usize,
}

/// Whether recipients in relay domains are verified.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum VerifyRecipients {
    /// Never.
    Off,
    /// Yes, but recipients are accepted while the next hop does not answer.
    #[default]
    IfReachable,
    /// Yes, and recipients are deferred while the next hop does not answer.
    Required,
}

/// The IP address families used for delivery.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum AddressFamilies {
    /// IPv6 and IPv4, in turn.
    #[default]
    Both,
    /// IPv4 only: for networks without IPv6.
    Ipv4,
    /// IPv6 only.
    Ipv6,
}

impl Default for RoutingConfig {
    fn default() -> Self {
        Self {
            routes: Vec::new(),
            relay_domains: Vec::new(),
            verify_recipients: VerifyRecipients::default(),
            dns: None,
            postmaster: None,
            own_addresses: Vec::new(),
            srs: true,
            alias_depth: postino_planner::ALIAS_DEPTH,
            alias_targets: 1000,
            smtp_port: crate::site::SMTP_PORT,
            address_families: AddressFamilies::Both,
            max_hosts: 20,
            max_addresses: 8,
            min_ttl: Duration::secs(5),
            max_ttl: Duration::hours(1),
            failure_ttl: Duration::secs(5),
            cached_domains: 100_000,
            dns_timeout: Duration::secs(5),
            dns_attempts: 2,
            lookup_timeout: Duration::secs(9),
            max_lookups: 256,
        }
    }
}

/// A setting of `[routing]` that makes no sense.
#[derive(Debug, thiserror::Error)]
pub enum RoutingConfigError {
    /// In `routes`.
    #[error("routing.routes: {0}")]
    Route(#[from] TransportError),
    /// Not an address.
    #[error("routing.postmaster: {0}")]
    Postmaster(postino_types::AddressError),
    /// A number that cannot work.
    #[error(transparent)]
    Range(#[from] SettingError),
}

/// The settings after they are checked.
#[derive(Debug, Clone)]
pub struct Checked {
    /// The transport map.
    pub transports: Transports,
    /// Where a postmaster's mail goes.
    pub postmaster: Option<EmailAddress>,
}

impl RoutingConfig {
    /// Settings that are valid, and probably not meant.
    pub fn warnings(&self) -> Vec<String> {
        crate::transport::replaced(&self.routes)
    }

    /// Checks every setting; to be called before anything starts.
    pub fn check(&self) -> Result<Checked, RoutingConfigError> {
        let names_domains = |entry: &String| {
            DomainPattern::parse(entry).is_some_and(|pattern| pattern != DomainPattern::Any)
        };
        let rules = [
            (
                self.relay_domains.iter().all(names_domains),
                "relay_domains takes DOMAIN and .DOMAIN",
            ),
            (self.alias_targets > 0, "alias_targets must not be 0"),
            (self.max_hosts > 0, "max_hosts must not be 0"),
            (self.max_addresses > 0, "max_addresses must not be 0"),
            (self.max_lookups > 0, "max_lookups must not be 0"),
            (self.smtp_port > 0, "smtp_port must not be 0"),
            (
                self.min_ttl <= self.max_ttl,
                "min_ttl must not be longer than max_ttl",
            ),
            (
                self.dns_timeout > Duration::default(),
                "dns_timeout must not be 0",
            ),
            (
                self.lookup_timeout > Duration::default(),
                "lookup_timeout must not be 0",
            ),
        ];
        postino_config::check("routing", &rules)?;
        let postmaster = self.postmaster.as_deref().map(str::parse).transpose();
        Ok(Checked {
            transports: Transports::parse(&self.routes)?,
            postmaster: postmaster.map_err(RoutingConfigError::Postmaster)?,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A letter for a domain with slow name servers was never tried, and never came back.
    #[test]
    fn a_plan_is_made_before_its_caller_gives_up() {
        let patience = postino_client::RoutingClientConfig::default().attempt_timeout;
        assert!(RoutingConfig::default().lookup_timeout.get() * 2 < patience.get());
    }

    #[test]
    fn defaults_are_sound_and_mistakes_are_named() {
        assert!(RoutingConfig::default().check().is_ok());
        let bad = |change: fn(&mut RoutingConfig)| {
            let mut config = RoutingConfig::default();
            change(&mut config);
            config.check().expect_err("a mistake").to_string()
        };
        assert!(bad(|c| c.routes.push("x".into())).starts_with("routing.routes: "));
        assert!(bad(|c| c.postmaster = Some("x".into())).starts_with("routing.postmaster: "));
        assert!(bad(|c| c.relay_domains.push("*".into())).starts_with("routing.relay_domains "));
        assert!(bad(|c| c.max_hosts = 0).starts_with("routing.max_hosts "));
        assert!(bad(|c| c.min_ttl = Duration::days(2)).starts_with("routing.min_ttl "));
    }
}
