//! Section `[queue]`.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::{Path, PathBuf};

use postino_config::{ByteSize, Duration, SettingError};
use postino_proto::store::v1::TrackingKind;
use serde::{Deserialize, Serialize};

use crate::lease::Terms;
use postino_scheduler::feedback::Limits;
use postino_scheduler::schedule::Schedule;

/// Section `[queue]`: the delivery queue.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct QueueConfig {
    /// Retry delay after the first failed attempt. It doubles with each further attempt.
    pub min_backoff: Duration,
    /// Maximum retry delay.
    pub max_backoff: Duration,
    /// Each retry delay is extended by a random fraction of up to this value, 0 to 1.
    pub jitter: f64,
    /// A message that is not delivered within this time is bounced. A message for a mailbox whose
    /// shard is unavailable stays queued, because it may already have been delivered.
    pub lifetime: Duration,
    /// The time after which the sender gets a delay warning; unset: never.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub delay_notice: Option<Duration>,

    /// How long a shard lease lasts without renewal; at most `store.lease_limit`. The default is 10 s if
    /// `lease_margin` is above 2 s.
    pub lease_ttl: Duration,
    /// How long before a lease expires its holder stops work.
    pub lease_margin: Duration,
    /// How often a queue process sends a heartbeat and looks for shards to process.
    pub announce_interval: Duration,
    /// How long a process counts as alive after a heartbeat. The default is 8 s if `announce_interval` is
    /// above 2 s.
    pub announce_ttl: Duration,

    /// Time for running deliveries to finish when a shard passes to another process, or the process stops.
    pub handover: Duration,

    /// Messages that are due within this time are kept in memory.
    pub horizon: Duration,
    /// Messages per read of the due-time index.
    pub page: u32,
    /// Maximum waiting messages in memory, per shard.
    pub waiting_messages: usize,
    /// Maximum messages in delivery at once, per process.
    pub active_messages: usize,
    /// Maximum concurrent deliveries to local mailboxes. Batches of small messages hold up to four times
    /// as many.
    pub local_deliveries: usize,
    /// Memory for large messages in delivery to local mailboxes. Each counts as at most 4 MiB, and
    /// one is always admitted.
    pub local_memory: ByteSize,
    /// Retry delay after an internal failure, such as a shard without a leader or unavailable
    /// routing.
    pub internal_retry: Duration,
    /// Retries that start within this time after acceptance join the message's trace. Later ones
    /// get their own linked traces.
    pub one_trace: Duration,

    /// Settings of delivery to other servers.
    pub remote: RemoteConfig,
    /// Sending tracking events to an HTTP endpoint.
    pub webhook: WebhookConfig,

    /// Maximum messages whose delivery results are recorded in one commit.
    pub settle_messages: usize,
    /// Maximum size of the delivery results in one commit.
    pub settle_size: ByteSize,
    /// For tests: a delay before results are recorded, so that the process can be stopped between
    /// delivery and commit.
    pub settle_delay: Duration,

    /// A DSN includes a whole message up to this size if the sender requests it. Otherwise it
    /// includes the header.
    pub returned_message: ByteSize,
    /// Maximum size of the header that a DSN includes.
    pub returned_header: ByteSize,
}

/// Section `[queue.remote]`: delivery to other servers.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct RemoteConfig {
    /// Maximum concurrent connections to all sites.
    pub connections: usize,
    /// Initial connection limit for a new site.
    pub site_initial: u32,
    /// Maximum connections to one site.
    pub site_limit: u32,
    /// Consecutive cohorts of failed connections after which a site counts as down.
    pub site_failed_cohorts: u32,
    /// The first pause of deliveries to a site that is down; never longer than `queue.min_backoff`.
    pub site_min_pause: Duration,
    /// The maximum pause of deliveries to a site that is down.
    pub site_max_pause: Duration,
    /// Maximum active messages that wait for a connection to one site. Further ones wait in the
    /// queue, so that a few slow sites cannot use up `queue.active_messages`.
    pub site_waiting: usize,
    /// Limits per destination, by name. Each is a table with the keys recipients or mx, connections,
    /// messages and period; see queue.md.
    pub destinations: BTreeMap<String, DestinationConfig>,
    /// Source address pools, by name. Each is a table with the keys sources, recipients and senders. A
    /// source is a local address or a SOCKS5 proxy; see queue.md.
    pub source_pools: BTreeMap<String, SourcePoolConfig>,
    /// The number of busiest sites whose results and delays /metrics reports by name. All other sites are
    /// counted together.
    pub counted_sites: usize,
    /// Maximum recipients per transaction. RFC 5321 section 4.5.3.1.8 requires servers to accept
    /// 100.
    pub recipients: usize,
    /// Maximum addresses tried in one attempt, across all hosts. The order is two of each host,
    /// then the rest, and last those without a network route from here.
    pub addresses: usize,
    /// How long an idle connection is kept for reuse.
    pub idle: Duration,
    /// Maximum messages per connection.
    pub connection_messages: u32,
    /// Maximum age of a connection.
    pub connection_age: Duration,
    /// Whether STARTTLS is used where a server offers it.
    pub starttls: Starttls,
    /// Timeout for a TCP connection.
    pub connect_timeout: Duration,
    /// Timeout for a TLS handshake.
    pub tls_timeout: Duration,
    /// Timeout for the greeting (RFC 5321 section 4.5.3.2.1).
    pub greeting_timeout: Duration,
    /// Timeout for the reply to EHLO, STARTTLS and RSET.
    pub command_timeout: Duration,
    /// Timeout for the reply to MAIL (section 4.5.3.2.2).
    pub mail_timeout: Duration,
    /// Timeout for the reply to RCPT (section 4.5.3.2.3).
    pub rcpt_timeout: Duration,
    /// Timeout for the reply to DATA (section 4.5.3.2.4).
    pub data_timeout: Duration,
    /// Timeout for each block of message data (section 4.5.3.2.5).
    pub block_timeout: Duration,
    /// Timeout for the reply to the final dot (section 4.5.3.2.6).
    pub final_timeout: Duration,
    /// Timeout for the reply to QUIT.
    pub quit_timeout: Duration,
}

/// Limits for some recipient domains or MX hosts. They apply to each site and source pool separately.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct DestinationConfig {
    /// Patterns of recipient domains: "DOMAIN", ".DOMAIN" or "*".
    pub recipients: Vec<String>,
    /// Patterns of MX hosts, instead of `recipients`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub mx: Vec<String>,
    /// The most connections at once; unset: `site_limit`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub connections: Option<u32>,
    /// The most messages per period, evenly spaced; unset: no limit.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub messages: Option<u32>,
    /// Unset: one minute.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub period: Option<Duration>,
}

/// The local addresses that some messages are sent from.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct SourcePoolConfig {
    /// Messages are spread over those that this host has.
    pub sources: Vec<SourceConfig>,
    /// Patterns of recipient domains; empty: all.
    pub recipients: Vec<String>,
    /// Patterns of envelope sender domains; empty: all, and the null sender.
    pub senders: Vec<String>,
}

/// One address of a source pool.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SourceConfig {
    /// The IP address that messages leave from.
    pub address: IpAddr,
    /// The name in EHLO; unset: `public.helo`, or else `hostname`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub helo: Option<String>,
    /// The SOCKS5 proxy that has the address, `HOST:PORT`; unset: this host has it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub proxy: Option<String>,
    /// The login name at the proxy.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub username: Option<String>,
    /// The file with the password for the proxy.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub password_file: Option<PathBuf>,
}

/// Whether STARTTLS is used where a server offers it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Starttls {
    /// Yes; if it fails, plain text on a new connection, unless the plan demands TLS.
    #[default]
    Opportunistic,
    /// Only where the plan demands TLS.
    Never,
}

const LEASE_TTL: Duration = Duration::secs(7);
const ANNOUNCE_TTL: Duration = Duration::secs(5);
/// The defaults of 0.2.0, for which a margin or an interval above [`SHORT`] was chosen.
const LONG_LEASE_TTL: Duration = Duration::secs(10);
const LONG_ANNOUNCE_TTL: Duration = Duration::secs(8);
const SHORT: Duration = Duration::secs(2);

impl Default for QueueConfig {
    fn default() -> Self {
        Self {
            min_backoff: Duration::secs(300),
            max_backoff: Duration::secs(4000),
            jitter: 0.2,
            lifetime: Duration::days(5),
            delay_notice: None,
            lease_ttl: LEASE_TTL,
            lease_margin: Duration::secs(1),
            announce_interval: Duration::secs(2),
            announce_ttl: ANNOUNCE_TTL,
            handover: Duration::secs(30),
            horizon: Duration::secs(60),
            page: 500,
            waiting_messages: 20_000,
            active_messages: 4_000,
            local_deliveries: 64,
            local_memory: ByteSize::mib(8),
            internal_retry: Duration::secs(1),
            one_trace: Duration::mins(15),
            remote: RemoteConfig::default(),
            webhook: WebhookConfig::default(),
            settle_messages: 256,
            settle_size: ByteSize::mib(1),
            settle_delay: Duration::default(),
            returned_message: ByteSize::kib(50),
            returned_header: ByteSize::kib(32),
        }
    }
}

impl Default for RemoteConfig {
    fn default() -> Self {
        Self {
            connections: 500,
            site_initial: 5,
            site_limit: 20,
            site_failed_cohorts: 1,
            site_min_pause: Duration::secs(60),
            site_max_pause: Duration::mins(10),
            site_waiting: 200,
            destinations: BTreeMap::new(),
            source_pools: BTreeMap::new(),
            counted_sites: 50,
            recipients: 100,
            addresses: 5,
            idle: Duration::secs(5),
            connection_messages: 100,
            connection_age: Duration::mins(5),
            starttls: Starttls::Opportunistic,
            connect_timeout: Duration::secs(30),
            tls_timeout: Duration::secs(30),
            greeting_timeout: Duration::mins(5),
            command_timeout: Duration::mins(5),
            mail_timeout: Duration::mins(5),
            rcpt_timeout: Duration::mins(5),
            data_timeout: Duration::mins(2),
            block_timeout: Duration::mins(3),
            final_timeout: Duration::mins(10),
            quit_timeout: Duration::secs(10),
        }
    }
}

impl QueueConfig {
    /// Checks every setting; to be called before anything starts.
    pub fn check(&self) -> Result<(), SettingError> {
        let zero = Duration::default();
        let rules = [
            (self.min_backoff > zero, "min_backoff must not be 0"),
            (
                self.min_backoff <= self.max_backoff,
                "min_backoff must be at most max_backoff",
            ),
            (
                (0.0..=1.0).contains(&self.jitter),
                "jitter must be between 0 and 1",
            ),
            (self.lifetime > zero, "lifetime must not be 0"),
            (
                self.lease_margin < self.effective_lease_ttl(),
                "lease_margin must be shorter than lease_ttl",
            ),
            (
                self.announce_interval > zero,
                "announce_interval must not be 0",
            ),
            (
                self.announce_interval < self.effective_announce_ttl(),
                "announce_interval must be shorter than announce_ttl",
            ),
            (self.horizon > zero, "horizon must not be 0"),
            (self.page > 0, "page must not be 0"),
            (self.waiting_messages > 0, "waiting_messages must not be 0"),
            (self.active_messages > 0, "active_messages must not be 0"),
            (self.local_deliveries > 0, "local_deliveries must not be 0"),
            (self.internal_retry > zero, "internal_retry must not be 0"),
            (self.settle_messages > 0, "settle_messages must not be 0"),
            (
                self.remote.connections > 0,
                "remote.connections must not be 0",
            ),
            (
                self.remote.site_initial > 0,
                "remote.site_initial must not be 0",
            ),
            (
                self.remote.site_limit > 0,
                "remote.site_limit must not be 0",
            ),
            (
                self.remote.recipients > 0,
                "remote.recipients must not be 0",
            ),
            (self.remote.addresses > 0, "remote.addresses must not be 0"),
            (
                self.remote.connection_messages > 0,
                "remote.connection_messages must not be 0",
            ),
        ];
        self.webhook.check()?;
        postino_config::check("queue", &rules)?;
        crate::remote::shaping::Shaping::new(&self.remote).map(drop)
    }

    /// Lengthens `lease_ttl` and `announce_ttl` where they are omitted, and `lease_margin` or `announce_interval`
    /// needs it. `is_set` tells whether a key of `[queue]` was written. The store grants at most `lease_limit`.
    pub fn fit_defaults(&mut self, is_set: impl Fn(&str) -> bool, lease_limit: Duration) {
        if !is_set("lease_ttl") && self.lease_margin > SHORT && lease_limit >= LONG_LEASE_TTL {
            self.lease_ttl = LONG_LEASE_TTL;
        }
        if !is_set("announce_ttl") && self.announce_interval > SHORT {
            self.announce_ttl = LONG_ANNOUNCE_TTL;
        }
    }

    /// The password files of the proxies, each with the name of its pool.
    pub fn password_files(&self) -> impl Iterator<Item = (&str, &Path)> {
        self.remote.source_pools.iter().flat_map(|(name, pool)| {
            let sources = pool.sources.iter();
            sources.filter_map(move |it| Some((name.as_str(), it.password_file.as_deref()?)))
        })
    }

    /// The schedule of retries.
    pub(crate) fn schedule(&self) -> Schedule {
        Schedule {
            min_backoff: self.min_backoff.get(),
            max_backoff: self.max_backoff.get(),
            jitter: self.jitter,
            lifetime: self.lifetime.get(),
            delay_notice: self.delay_notice.map(Duration::get),
        }
    }

    /// `lease_ttl`, unless it has the default value and the margin leaves nothing of it. Earlier releases
    /// accepted that, and used the longer default.
    fn effective_lease_ttl(&self) -> Duration {
        match self.lease_ttl == LEASE_TTL && self.lease_margin >= LEASE_TTL {
            true => LONG_LEASE_TTL,
            false => self.lease_ttl,
        }
    }

    /// The same for `announce_ttl` and `announce_interval`.
    pub(crate) fn effective_announce_ttl(&self) -> Duration {
        match self.announce_ttl == ANNOUNCE_TTL && self.announce_interval >= ANNOUNCE_TTL {
            true => LONG_ANNOUNCE_TTL,
            false => self.announce_ttl,
        }
    }

    /// The terms of leases.
    pub fn terms(&self) -> Terms {
        Terms {
            ttl: self.effective_lease_ttl().get(),
            margin: self.lease_margin.get(),
        }
    }

    /// The limits of a site's concurrency. A pause longer than the wait of a letter would hold a
    /// letter back beyond its schedule.
    pub(crate) fn site_limits(&self) -> Limits {
        let remote = &self.remote;
        Limits {
            initial: remote.site_initial,
            most: remote.site_limit,
            failed_cohorts: remote.site_failed_cohorts,
            min_pause: remote.site_min_pause.min(self.min_backoff).get(),
            max_pause: remote.site_max_pause.min(self.max_backoff).get(),
        }
    }
}

/// Section `[queue.webhook]`: sends tracking events to an HTTP endpoint, in signed requests.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct WebhookConfig {
    /// The endpoint, an http or https URL; empty: no webhook. `outbound.ca_file` adds CAs for it.
    pub url: String,
    /// The file with the secret that requests are signed with. It is read for each request.
    pub secret_file: PathBuf,
    /// The events to send, such as ["deferred", "bounced"]; empty: all but "cancelled" and "complained".
    pub events: Vec<String>,
}

impl WebhookConfig {
    pub(crate) fn check(&self) -> Result<(), SettingError> {
        let is_event = |name: &String| {
            let on_request = [TrackingKind::Cancelled, TrackingKind::Complained];
            let mut kinds = TrackingKind::ALL.into_iter().chain(on_request);
            kinds.any(|kind| kind.name() == name)
        };
        let rules = [
            (
                self.url.is_empty() || postino_outside::http_client::url(&self.url).is_some(),
                "url must be an http or https URL without credentials",
            ),
            (
                self.url.is_empty() || !self.secret_file.as_os_str().is_empty(),
                "secret_file must be set to send to url",
            ),
            (
                self.events.iter().all(is_event),
                "events must be among accepted, refused, deferred, delivered, bounced, tls_failed, \
                 discarded, cancelled and complained",
            ),
        ];
        postino_config::check("queue.webhook", &rules)
    }
}

#[cfg(test)]
mod tests {
    use postino_config::{ConfigError, Layers};

    use super::*;

    #[test]
    fn defaults_are_sound_and_mistakes_are_named() {
        assert_eq!(QueueConfig::default().check(), Ok(()));
        let mut config = QueueConfig {
            lease_margin: Duration::secs(9),
            announce_interval: Duration::secs(7),
            ..QueueConfig::default()
        };
        // Valid in 0.2.0, whose defaults were longer.
        assert_eq!(config.check(), Ok(()));
        assert_eq!(config.terms().ttl.as_secs(), 10);
        config.lease_ttl = config.lease_margin;
        let error = config.check().expect_err("a mistake");
        assert_eq!(
            error.to_string(),
            "queue.lease_margin must be shorter than lease_ttl"
        );
        config = QueueConfig {
            jitter: f64::NAN,
            ..QueueConfig::default()
        };
        assert!(config.check().is_err());
    }

    /// An explicit 7 s or 5 s was taken for the default, and replaced.
    #[test]
    fn an_explicit_ttl_applies_and_an_omitted_one_suits_its_margin() {
        for (text, lease_s, announce_s) in [
            ("", 7, 5),
            ("lease_margin = '2s'\nannounce_interval = '2s'", 7, 5),
            ("lease_margin = '3s'", 10, 5),
            ("lease_margin = '3s'\nlease_ttl = '7s'", 7, 5),
            ("lease_margin = '3s'\nlease_ttl = '20s'", 20, 5),
            ("announce_interval = '3s'", 7, 8),
            ("announce_interval = '3s'\nannounce_ttl = '5s'", 7, 5),
            // These values cannot apply, and 0.3.0 accepted them.
            ("lease_margin = '7s'\nlease_ttl = '7s'", 10, 5),
            ("announce_interval = '5s'\nannounce_ttl = '5s'", 7, 8),
        ] {
            let mut section: QueueConfig = toml::from_str(text).expect(text);
            section.fit_defaults(|key| text.contains(key), Duration::mins(1));
            assert_eq!(section.check(), Ok(()), "{text}");
            let found = [section.terms().ttl, section.effective_announce_ttl().get()];
            let found = found.map(|ttl| ttl.as_secs());
            assert_eq!(found, [lease_s, announce_s], "{text}");
        }
    }

    /// Four slow sites held up all mail.
    #[test]
    fn a_slow_site_takes_a_small_part_of_the_letters_worked_on() {
        let config = QueueConfig::default();
        assert!(config.remote.site_waiting * 20 <= config.active_messages);
    }

    #[test]
    fn a_site_is_never_left_alone_longer_than_a_letter_waits() {
        let config = QueueConfig {
            min_backoff: Duration::secs(1),
            ..QueueConfig::default()
        };
        assert_eq!(
            config.site_limits().min_pause,
            std::time::Duration::from_secs(1)
        );
    }

    fn section(keys: &str) -> Result<QueueConfig, String> {
        let text = format!(
            "remote.source_pools.a.sources = [{{ address = '::1' }}, {{ address = '192.0.2.1', {keys} }}]"
        );
        let section = Layers::new().text("test", &text).and_then(Layers::build);
        let section: QueueConfig = section.map_err(|error| error.to_string())?;
        section.check().map_err(|error| error.to_string())?;
        Ok(section)
    }

    #[test]
    fn a_proxy_belongs_to_its_source_and_is_written_back() {
        for endpoint in ["10.0.0.5:1080", "[fd00::5]:1080", "socks.mail.svc:1080"] {
            let keys = format!("proxy = '{endpoint}', username = 'u', password_file = 'p'");
            let read = section(&keys).expect("valid");
            let sources = &read.remote.source_pools["a"].sources;
            assert_eq!(sources[0].proxy, None);
            assert_eq!(sources[1].proxy.as_deref(), Some(endpoint));
            assert!(read.password_files().eq([("a", Path::new("p"))]));
            let written = toml::to_string(&read).expect("written");
            assert_eq!(toml::from_str(&written).ok(), Some(read));
        }
    }

    #[test]
    fn mistakes_are_named_without_a_password() {
        let long = "u".repeat(256);
        let long = format!("proxy = 'a:1', username = '{long}', password_file = 'p'");
        for (keys, expected) in [
            ("proxy = '10.0.0.5'", "HOST:PORT"),
            ("proxy = '10.0.0.5:0'", "HOST:PORT"),
            ("proxy = ':1080'", "HOST:PORT"),
            ("proxy = 'fd00::5:1080'", "HOST:PORT"),
            ("proxy = 'socks5://a:1080'", "HOST:PORT"),
            ("proxy = 'u:hunter2@a:1080'", "HOST:PORT"),
            ("proxy = 'a:1', username = 'u'", "together"),
            ("proxy = 'a:1', password_file = 'p'", "together"),
            ("proxy = 'a:1', password = 'hunter2'", "field `password`"),
            ("username = 'u', password_file = 'p'", "must have a proxy"),
            (&long, "1 to 255 bytes"),
        ] {
            let error = section(keys).expect_err(keys);
            assert!(error.contains(expected), "{error}");
            assert!(!error.contains("hunter2"), "{error}");
        }
    }

    #[test]
    fn an_unknown_setting_is_still_reported_as_unknown() {
        let layers = Layers::new().set("remote.proxy=1").expect("valid");
        let read = layers.build::<QueueConfig>();
        assert!(matches!(read, Err(ConfigError::UnknownKey { .. })));
    }
}
