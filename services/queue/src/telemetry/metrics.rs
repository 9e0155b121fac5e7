//! What the queue counts.

use std::sync::Arc;
use std::time::Instant;

use postino_client::DeliveryMetrics;
use postino_clock::now_ms;
use postino_proto::store::v1::{Letter, TrackingEvent};
use postino_telemetry::metric::{
    Buckets, Counter, Durations, Family, Gauge, Labels, NAMED_CUSTOMERS,
};
use postino_telemetry::{Registry, Role};

use crate::remote::sites::Sites;
use crate::telemetry::busiest::{NamedOutcomes, SiteDelays};
use crate::telemetry::overdue::NextTimes;
use crate::work::result::RecipientResult;

/// Where an attempt goes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum To {
    /// Into a local mailbox.
    Local,
    /// To another server.
    Remote,
}

/// What became of a notification.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Notified {
    /// Spooled.
    Sent,
    /// Not made: the letter was a notification itself.
    NullReversePath,
    /// Not made: its recipient does not exist.
    Undeliverable,
    /// Not made: the sender is forged.
    Withheld,
}

/// What is counted of the attempts that go one way.
#[derive(Debug, Clone)]
struct Attempts {
    /// Recipients, by [`Outcome`](crate::outcome::Outcome).
    recipients: [Counter; 3],
    durations: Durations,
}

/// Metrics of the queue; clones share them.
#[derive(Debug, Clone)]
pub(crate) struct Metrics {
    /// By [`To`].
    attempts: [Attempts; 2],
    /// By [`Notified`].
    notifications: [Counter; 4],
    sites: NamedOutcomes,
    customers: NamedOutcomes,
    commits: Counter,
    settled: Counter,
    /// Shards held.
    pub(crate) shards: Gauge,
    /// Letters waiting in memory.
    pub(crate) waiting: Gauge,
    /// Letters worked on.
    pub(crate) active: Gauge,
    /// When the shards held have something to do next.
    pub(crate) next_times: NextTimes,
    connections: Counter,
    connections_failed: Counter,
    secured: Family<Labels<2>, Counter>,
    deliveries: DeliveryMetrics,
    site_delays: SiteDelays,
    /// Journal reports that were made.
    pub(crate) reports_queued: Counter,
    /// Journal reports that could not be delivered.
    pub(crate) reports_quarantined: Counter,
    /// Matches of mail flow rules.
    pub(crate) rules: postino_rules::Metrics,
}

/// As it is named in labels.
pub(crate) const OUTCOMES: [&str; 3] = ["delivered", "temporary", "permanent"];

impl Metrics {
    /// Adds the metrics to a registry. Of the sites that letters go to, so many are counted by name.
    pub(crate) fn new(registry: &Registry, sites: usize, deliveries: DeliveryMetrics) -> Self {
        let role = Role::Queue;
        let counter = |name, help| registry.register(role, name, help, Counter::default());
        let gauge = |name, help| registry.register(role, name, help, Gauge::default());
        let attempts: Family<Labels<2>, Counter> = registry.register(
            role,
            "attempts",
            "Delivery attempts per recipient",
            Family::default(),
        );
        let durations = registry.durations(
            role,
            "attempt_duration_seconds",
            "Duration of delivery attempts, including the wait for a site",
            Buckets::ANSWERS,
        );
        let to = |to| {
            let to = ("to", to);
            let recipients = |outcome| attempts.get_or_create_owned(&[to, ("outcome", outcome)]);
            Attempts {
                recipients: OUTCOMES.map(recipients),
                durations: durations.with(&[to]),
            }
        };
        let notifications: Family<Labels<1>, Counter> = registry.register(
            role,
            "notifications",
            "Delivery status notifications to senders",
            Family::default(),
        );
        let notified = |outcome| notifications.get_or_create_owned(&[("outcome", outcome)]);
        let connections: Family<Labels<1>, Counter> = registry.register(
            role,
            "connections",
            "SMTP connections to other servers",
            Family::default(),
        );
        let connection = |outcome| connections.get_or_create_owned(&[("outcome", outcome)]);
        let reports: Family<Labels<1>, Counter> = registry.register(
            role,
            "journal_reports",
            "Journal reports that were queued, or quarantined after a failed delivery",
            Family::default(),
        );
        let report = |outcome| reports.get_or_create_owned(&[("outcome", outcome)]);
        let next_times = NextTimes::default();
        let read = next_times.clone();
        registry.source(move |exposition| {
            let name = "postino_queue_overdue_seconds";
            let help = "How long the oldest due message has waited for its attempt to start, excluding \
                messages held back from a site";
            let overdue = read.overdue(now_ms()).as_secs_f64();
            exposition.gauge(name, help).put(&[], overdue);
        });
        Self {
            attempts: ["local", "remote"].map(to),
            notifications: ["sent", "null_reverse_path", "undeliverable", "withheld"].map(notified),
            sites: NamedOutcomes::new(
                registry,
                "postino_queue_site_recipients",
                "Delivery attempts per recipient, by site; less frequent sites are counted as others",
                "site",
                sites,
            ),
            customers: NamedOutcomes::new(
                registry,
                "postino_queue_customer_recipients",
                "Delivery attempts per recipient, by sending customer; less frequent customers are counted as others",
                "customer",
                NAMED_CUSTOMERS,
            ),
            commits: counter("settle_commits", "Commits of delivery results"),
            settled: counter("settled_letters", "Delivery results recorded"),
            shards: gauge("shards", "Shards whose queue this process handles"),
            waiting: gauge("waiting_letters", "Messages waiting in memory"),
            active: gauge("active_letters", "Messages in delivery"),
            next_times,
            connections: connection("ready"),
            connections_failed: connection("failed"),
            secured: registry.register(
                role,
                "secured_connections",
                "SMTP connections to smart hosts and under a TLS policy",
                Family::default(),
            ),
            deliveries,
            site_delays: SiteDelays::new(registry, sites),
            reports_queued: report("queued"),
            reports_quarantined: report("quarantined"),
            rules: postino_rules::Metrics::register(registry, role),
        }
    }

    /// Shows how busy the sites are, and the limits of what is at work.
    pub(crate) fn watch<C: Send + 'static>(
        registry: &Registry,
        sites: Arc<Sites<C>>,
        active_letters: usize,
    ) {
        registry.source(move |exposition| {
            let state = sites.state();
            for (name, help, value) in [
                (
                    "postino_queue_active_letters_limit",
                    "Maximum messages in delivery",
                    active_letters,
                ),
                (
                    "postino_queue_deliveries_open",
                    "Deliveries to other servers in progress",
                    state.running,
                ),
                (
                    "postino_queue_deliveries_limit",
                    "Maximum concurrent deliveries to other servers",
                    state.limit,
                ),
                (
                    "postino_queue_site_waiting_letters",
                    "Messages waiting for a connection to a site",
                    state.waiting,
                ),
                (
                    "postino_queue_sites",
                    "Sites with recent deliveries",
                    state.sites,
                ),
                (
                    "postino_queue_sites_paused",
                    "Sites that are paused because they are down or refuse all mail",
                    state.paused,
                ),
            ] {
                exposition.gauge(name, help).put(&[], value);
            }
        });
    }

    /// Recipients were tried together, and that began then.
    pub(crate) fn attempted(
        &self,
        to: To,
        letter: &Letter,
        results: &[RecipientResult],
        began: Instant,
    ) {
        if results.is_empty() {
            // They only wait for a site that is left alone.
            return;
        }
        let attempts = &self.attempts[to as usize];
        attempts.durations.since(began);
        for result in results {
            attempts.recipients[result.outcome as usize].inc();
        }
        if let Some(customer) = letter.envelope.as_ref().and_then(|it| it.customer()) {
            self.customers.count(&customer, results);
        }
    }

    /// The same of a site, whoever asked for it.
    pub(crate) fn attempted_at(&self, site: &str, results: &[RecipientResult]) {
        self.sites.count(site, results);
    }

    /// Counts the deliveries among the committed events of an attempt. `site` is that of a remote one.
    pub(crate) fn delivered(&self, site: Option<&str>, events: &[(u32, TrackingEvent)]) {
        for (_, event) in events {
            if let (Some(delay), Some(site)) = (self.deliveries.observe(event), site) {
                self.site_delays.observe(site, delay);
            }
        }
    }

    pub(crate) fn notified(&self, what: Notified) {
        self.notifications[what as usize].inc();
    }

    pub(crate) fn settled(&self, letters: usize) {
        self.commits.inc();
        self.settled.inc_by(letters as u64);
    }

    /// Counts a connection to a smart host or under a TLS policy.
    pub(crate) fn secured(&self, policy: &'static str, outcome: &'static str) {
        let labels = [("policy", policy), ("outcome", outcome)];
        self.secured.get_or_create(&labels).inc();
    }

    /// A connection was made, or was not.
    pub(crate) fn connected<T, E>(&self, outcome: &Result<T, E>) {
        match outcome {
            Ok(_) => self.connections.inc(),
            Err(_) => self.connections_failed.inc(),
        };
    }
}
