//! The running queue: its parts put together, started, and stopped in order.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use futures::FutureExt;
use postino_client::{Channels, QueueClient, Tracker};
use postino_config::SettingError;
use postino_learning::Trainer;
use postino_net::{ClientTls, ClientTlsError, Shutdown};
use postino_proto::spam;
use postino_scheduler::Permits;
use postino_scheduler::lines::{self, Lines};
use postino_telemetry::{Registry, Role, role};
use postino_types::Domain;
use tokio::sync::{Semaphore, watch};
use tokio::task::JoinSet;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use crate::config::QueueConfig;
use crate::derived::notify::Notifier;
use crate::dkim::{Keyring, Signer};
use crate::peers::{Identity, Peers, announce, leave};
use crate::ports::{Routing, Store};
use crate::process::options::QueueOptions;
use crate::process::service::QueueService;
use crate::process::status::StatusService;
use crate::process::way_out::WayOutService;
use crate::remote::shaping::Shaping;
use crate::remote::sites::{SiteSettings, Sites};
use crate::remote::smart_hosts::Configured;
use crate::remote::{KEEP_SITES, PeerAttempts, Remote, SessionSettings, check_passwords};
use crate::reports::Reporter;
use crate::shard::leases::{Leases, Work};
use crate::shard::settle::SettleSettings;
use crate::shard::{ShardSettings, work_shard};
use crate::telemetry::metrics::Metrics;
use crate::work::Desk;
use crate::work::backlog::Backlog;
use crate::work::local::Local;
use postino_scheduler::schedule::millis;

/// Who the queue talks to.
#[derive(Clone)]
pub struct Clients {
    /// The store.
    pub store: Arc<dyn Store>,
    /// Routing.
    pub routing: Arc<dyn Routing>,
    /// Connections to other queue processes.
    pub channels: Channels,
}

/// Why the queue cannot run.
#[derive(Debug, thiserror::Error)]
pub enum QueueError {
    /// A setting makes no sense.
    #[error(transparent)]
    Config(#[from] SettingError),
    /// Our host name is no name that EHLO can give.
    #[error("the host name cannot be used in EHLO")]
    Hostname,
    /// TLS cannot be set up.
    #[error(transparent)]
    Tls(#[from] ClientTlsError),
}

/// A queue that is put together and not running yet.
pub struct DeliveryQueue {
    config: QueueConfig,
    clients: Clients,
    identity: Identity,
    remote: Arc<Remote>,
    desk: Arc<Desk>,
    view: watch::Sender<Peers>,
    metrics: Metrics,
    trainer: Option<Trainer>,
}

/// How long a process that stops tries to tell its peers.
const FAREWELL: Duration = Duration::from_secs(1);

/// Time to record a reply that arrives at the end of `queue.handover`.
const SETTLING: Duration = Duration::from_secs(1);

impl DeliveryQueue {
    /// Puts the queue together. Fails if a setting is invalid, or a CA file cannot be read.
    pub fn build(
        options: QueueOptions,
        clients: Clients,
        registry: &Registry,
    ) -> Result<Self, QueueError> {
        let QueueOptions {
            queue: config,
            outbound,
            recipients_limit,
            hostname,
            helo,
            endpoint,
            spam_store,
            deliveries,
        } = options;
        config.check()?;
        let tls =
            ClientTls::with_extra_ca(outbound.ca_file.as_deref(), config.remote.tls_timeout.get())?;
        let smart_hosts = Configured::all(&outbound, &tls)?;
        check_passwords(&smart_hosts);
        let identity = Identity {
            instance: instance(&hostname).into(),
            endpoint,
        };
        let view = watch::Sender::new(Peers::alone(&identity));
        let metrics = Metrics::new(registry, config.remote.counted_sites, deliveries);
        let (store, routing) = (Arc::clone(&clients.store), Arc::clone(&clients.routing));
        let retry = config.internal_retry.get();
        let keyring = Keyring::new(Arc::clone(&store));
        let remote = Arc::new(Remote {
            tracker: Tracker::new(Role::Queue, registry),
            signer: Signer::new(keyring.clone(), Arc::clone(&routing), registry),
            store: Arc::clone(&store),
            routing: Arc::clone(&routing),
            smart_hosts,
            sites: Arc::new(Sites::new(SiteSettings {
                limits: config.site_limits(),
                connections: config.remote.connections,
                waiting: config.remote.site_waiting,
                idle: config.remote.idle.get(),
            })),
            shaping: Shaping::new(&config.remote)?,
            peers: view.subscribe(),
            lines: Lines::new(
                lines::Limits {
                    places: config.remote.site_waiting,
                    active: config.active_messages,
                    entries: lines::ENTRIES_PER_WAITING.saturating_mul(config.waiting_messages),
                    grace_ms: millis(config.max_backoff.get()),
                },
                postino_clock::now_ms,
            ),
            queue: QueueClient::new(clients.channels.clone()),
            for_peers: PeerAttempts::default(),
            session: SessionSettings::new(&config.remote, helo.as_ref().unwrap_or(&hostname), tls)?,
            unreachable: crate::remote::Unreachable::default(),
            config: config.remote.clone(),
            terms: config.terms(),
            retry,
            schedule: config.schedule(),
            metrics: metrics.clone(),
            tls_counts: OnceLock::new(),
        });
        Metrics::watch(registry, Arc::clone(&remote.sites), config.active_messages);
        crate::remote::proxy::export(registry, remote.shaping.proxies());
        let desk = Arc::new(Desk {
            local: Local::new(
                Arc::clone(&store),
                config.local_deliveries,
                config.local_memory.get(),
                retry,
            ),
            remote: Arc::clone(&remote),
            backlog: Backlog::default(),
            expansions: Permits::new(crate::derived::fan_out::AT_ONCE),
            notifier: Notifier {
                keyring,
                store: Arc::clone(&store),
                routing,
                hostname,
                schedule: config.schedule(),
                returned_message: config.returned_message.get(),
                returned_header: config.returned_header.get(),
                metrics: metrics.clone(),
            },
            store,
            recipients_limit,
            schedule: config.schedule(),
            internal_retry: retry,
            one_trace: config.one_trace.get(),
            metrics: metrics.clone(),
        });
        Ok(Self {
            config,
            clients,
            identity,
            remote,
            desk,
            view,
            metrics,
            trainer: spam_store.map(Trainer::new),
        })
    }

    /// Lets `reporter` count this queue's sessions, if it sends TLS reports.
    pub fn report_to(&self, reporter: &Reporter) {
        if let Some(counts) = &reporter.tls {
            self.remote.tls_counts.get_or_init(|| Arc::clone(counts));
        }
    }

    /// The gRPC service that tells the store about sites and waiting messages.
    pub fn status(&self) -> StatusService {
        StatusService {
            remote: Arc::clone(&self.remote),
            instance: Arc::clone(&self.identity.instance),
        }
    }

    /// The gRPC service that tests the way out.
    pub fn way_out(&self) -> WayOutService {
        WayOutService::new(Arc::clone(&self.remote))
    }

    /// The queue's tracking events. They are logged in any case; the caller has them stored.
    pub fn tracker(&self) -> Tracker {
        self.remote.tracker.clone()
    }

    /// The gRPC service that other queue processes call.
    pub fn service(&self) -> QueueService {
        QueueService::new(Arc::clone(&self.remote))
    }

    /// The name under which this process holds leases.
    pub fn instance(&self) -> &str {
        &self.identity.instance
    }

    /// Works the queue until `shutdown` begins; then ends what is under way and gives the leases
    /// back, within the drain time.
    #[postino_boxed::boxed]
    pub async fn run(self, shutdown: Shutdown) {
        role(Role::Queue, self.run_for_role(shutdown)).await;
    }

    async fn run_for_role(self, shutdown: Shutdown) {
        let draining = self.remote.for_peers.stopping.clone();
        let leases = self.leases();
        let announcing = announce(
            Arc::clone(&self.clients.store),
            self.identity.clone(),
            self.config.clone(),
            self.view.clone(),
        );
        // Aborted with the last line: both run without end.
        let mut background = JoinSet::new();
        let announcing = background.spawn(postino_telemetry::in_current_role(announcing));
        background.spawn(postino_telemetry::in_current_role(
            Arc::clone(&self.remote).close_idle(),
        ));
        let working = leases.run(draining.clone());
        let working = tokio::spawn(postino_telemetry::in_current_role(working));
        let abort = working.abort_handle();
        shutdown.begun().await;
        tracing::info!("the queue stops");
        draining.cancel();
        let finished = CancellationToken::new();
        let finishing = async {
            let attempts = futures::future::join(working, self.remote.for_peers.ended());
            if shutdown.drain(attempts).await.is_none() {
                tracing::warn!("running attempts were aborted and will be retried");
                abort.abort();
            }
            finished.cancel();
        };
        let leaving = async {
            // A slow reply must not keep the peers from the other shards and sites.
            let _ = timeout(KEEP_SITES, finished.cancelled()).await;
            let _ = self.remote.close_all().now_or_never();
            announcing.abort();
            let farewell = leave(&*self.clients.store, &self.identity);
            // Its only loss is that peers learn it later, so it is not waited for long.
            let _ = timeout(FAREWELL, farewell).await;
        };
        tokio::join!(finishing, leaving);
        // Polite, and not waited for: an answer to QUIT is worth nothing.
        let _ = self.remote.close_all().now_or_never();
    }

    fn leases(&self) -> Leases {
        let active = Arc::new(Semaphore::new(self.config.active_messages));
        let (desk, settings) = (Arc::clone(&self.desk), self.shard_settings());
        let (metrics, trainer) = (self.metrics.clone(), self.trainer.clone());
        let work: Work = Arc::new(move |lease, predecessors| {
            let (desk, active) = (Arc::clone(&desk), Arc::clone(&active));
            let held = Held::new(&metrics);
            let trainer = trainer.clone().filter(|_| lease.shard == spam::SHARD);
            async move {
                // Aborted when the work on the shard ends.
                let mut training = JoinSet::new();
                if let Some(trainer) = trainer {
                    training.spawn(role(Role::Queue, async move { trainer.run().await }));
                }
                let unfinished = work_shard(desk, active, settings, lease, predecessors).await;
                drop(held);
                unfinished
            }
            .boxed()
        });
        Leases {
            store: Arc::clone(&self.clients.store),
            holder: Arc::clone(&self.identity.instance),
            terms: self.config.terms(),
            interval: self.config.announce_interval.get(),
            peers: self.view.subscribe(),
            work,
        }
    }

    fn shard_settings(&self) -> ShardSettings {
        let config = &self.config;
        ShardSettings {
            horizon: config.horizon.get(),
            page: config.page,
            waiting: config.waiting_messages,
            handover: config.handover.get().saturating_add(SETTLING),
            retry: config.internal_retry.get(),
            settle: SettleSettings {
                letters: config.settle_messages,
                size: config.settle_size.as_usize(),
                delay: config.settle_delay.get(),
                retry: config.internal_retry.get() / 5,
            },
        }
    }
}

/// Counts a shard while it is held.
struct Held(Metrics);

impl Held {
    fn new(metrics: &Metrics) -> Self {
        metrics.shards.inc();
        Self(metrics.clone())
    }
}

impl Drop for Held {
    fn drop(&mut self) {
        self.0.shards.dec();
    }
}

/// A name that no other start of any process has.
fn instance(hostname: &Domain) -> String {
    format!(
        "{hostname}/{}/{:016x}",
        std::process::id(),
        fastrand::u64(..)
    )
}
