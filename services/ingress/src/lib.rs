//! SMTP in: letters from other servers, and from users who submit them.
//!
//! Each connection has a task that drives the machine of `postino-smtp` ([`session`]): it asks
//! routing who the recipients are, streams the body into the store while it is scanned, and says
//! `250` only after the store has letter and envelope on disk at a majority. It keeps nothing that
//! a crash could lose.

mod checks;
mod config;
mod copies;
mod extensions;
mod hidden_clients;
mod inbound;
mod metrics;
mod private;
mod rates;
mod received;
mod server;
mod service;
mod session;
mod spam;
mod waiting;

use std::sync::Arc;

use postino_client::credential::Authenticator;
use postino_client::{DeliveryMetrics, RoutingClient, StoreClient};
use postino_config::PlaintextPolicy;
use postino_config::reports::ReportsConfig;
use postino_net::{Listeners, NetConfig, Shutdown, TlsAcceptor};
use postino_telemetry::{Registry, Role, role};
use postino_types::Domain;
use tokio::net::TcpListener;
use tokio::task::JoinSet;
use tokio_util::task::AbortOnDropHandle;

pub use config::{
    AuthenticationConfig, DmarcMode, FromCheck, IngressConfig, RatesConfig, RecipientLimits,
    SyntaxMode,
};
pub use inbound::{InboundConfig, InboundSwitch};
pub use private::{LmtpConfig, RelayConfig};
pub use service::SubmissionService;
pub use spam::config::{MilterAddress, MilterConfig, OnFailure, RspamdConfig, SpamConfig};
pub use spam::dns_list::DnsList;
pub use spam::sender::SenderPattern;

use checks::DmarcCounts;
use server::{Port, Server};

/// Time to save the counts for DMARC reports when the process stops.
const LAST_SAVE: std::time::Duration = std::time::Duration::from_secs(3);

/// The ports of the service; those that are not there are not served.
#[derive(Debug, Default)]
pub struct IngressListeners {
    /// SMTP for mail from other servers, with STARTTLS.
    pub smtp: Option<TcpListener>,
    /// SMTP for users, with STARTTLS.
    pub submission: Option<TcpListener>,
    /// SMTP for users, with TLS from the start (RFC 8314 section 3.3).
    pub submissions: Option<TcpListener>,
    /// SMTP without AUTH for applications in listed networks.
    pub relay: Option<TcpListener>,
    /// LMTP for mail servers in listed networks.
    pub lmtp: Option<TcpListener>,
}

impl IngressListeners {
    /// Takes the ports that have the names of the fields.
    pub fn take(listeners: &mut Listeners) -> Self {
        Self {
            smtp: listeners.take("smtp"),
            submission: listeners.take("submission"),
            submissions: listeners.take("submissions"),
            relay: listeners.take("relay"),
            lmtp: listeners.take("lmtp"),
        }
    }
}

/// The services that this one calls.
#[derive(Clone)]
pub struct Clients {
    /// The spool.
    pub store: StoreClient,
    /// Recipients and senders.
    pub routing: RoutingClient,
    /// Log-ins.
    pub authenticator: Authenticator,
}

/// What the process shares with all its services.
#[derive(Clone)]
pub struct Surroundings {
    /// The name of this host in greetings and trace headers.
    pub hostname: Domain,
    /// Limits of connections.
    pub net: NetConfig,
    /// When a password may be sent without TLS.
    pub plaintext: PlaintextPolicy,
    /// The certificate. Without one there is no TLS, and the TLS port is not served.
    pub tls: Option<TlsAcceptor>,
    /// Where metrics are kept.
    pub registry: Registry,
    /// Counts the deliveries of the accepting commit.
    pub deliveries: DeliveryMetrics,
}

/// The ingress role of a process, with all its listeners and its gRPC service.
pub struct Ingress {
    server: Arc<Server>,
    counts: Option<Arc<DmarcCounts>>,
}

impl Ingress {
    /// Counts DMARC results if `reports` turns their sending on.
    pub fn new(
        config: IngressConfig,
        inbound: InboundConfig,
        reports: &ReportsConfig,
        clients: Clients,
        surroundings: Surroundings,
        shutdown: Shutdown,
    ) -> Self {
        let counts = || DmarcCounts::new(reports, clients.store.clone(), &surroundings.registry);
        let counts = reports.send_dmarc.then(counts).map(Arc::new);
        let server = Server::new(
            config,
            inbound,
            clients,
            surroundings,
            counts.clone(),
            shutdown,
        );
        Self { server, counts }
    }

    /// Submission by gRPC. It shares the limits of the listeners.
    pub fn submission(&self) -> SubmissionService {
        SubmissionService(Arc::clone(&self.server))
    }

    /// Returns a function that tells whether outside mail keeps coming from private addresses.
    pub fn clients_hidden(&self) -> Box<dyn Fn() -> bool + Send + Sync> {
        let clients = self.server.hidden_clients.clone();
        Box::new(move || clients.are_hidden())
    }

    /// Serves SMTP and LMTP until the process stops and all sessions have ended.
    #[postino_boxed::boxed]
    pub async fn run(self, listeners: IngressListeners) {
        let Self { server, counts } = self;
        let tls = server.tls().is_some();
        let _spam_filter = listeners.smtp.is_some().then(|| {
            let running = role(Role::Ingress, Arc::clone(&server).run_spam_filter());
            AbortOnDropHandle::new(tokio::spawn(running))
        });
        let mut tasks = JoinSet::new();
        for (listener, port) in [
            (listeners.smtp, Port::Exchange),
            (listeners.submission, Port::Submission),
            (listeners.submissions.filter(|_| tls), Port::Submissions),
            (listeners.relay, Port::Relay),
            (listeners.lmtp, Port::Lmtp),
        ] {
            if let Some(listener) = listener {
                tasks.spawn(role(
                    Role::Ingress,
                    Arc::clone(&server).serve(listener, port),
                ));
            }
        }
        // Submissions by gRPC are tracked even if no listener is open.
        let shutdown = server.shutdown.clone();
        tasks.spawn(async move { shutdown.begun().await });
        let sessions = async {
            tokio::select! {
                _ = tasks.join_all() => {}
                never = server.rates.keep_sharing(&server.clients.store) => match never {},
            }
        };
        let serving = server.tracker.save_during(&server.clients.store, sessions);
        let serving = role(Role::Ingress, serving);
        let Some(counts) = counts else {
            serving.await;
            return;
        };
        tokio::select! {
            () = serving => {}
            () = role(Role::Ingress, counts.keep_saving()) => {}
        }
        let saved = tokio::time::timeout(LAST_SAVE, role(Role::Ingress, counts.save()));
        if saved.await.is_err() {
            tracing::warn!("the latest DMARC counts were not saved");
        }
    }
}
