//! The listener, and the state that all ManageSieve sessions share.

use std::sync::Arc;

use bytes::Bytes;
use postino_config::PlaintextPolicy;
use postino_net::{
    Acceptor, ListenersMetrics, NetConfig, NetworkRate, Shutdown, TlsAcceptor, serve_sessions,
};
use postino_telemetry::metric::{Counter, Family, Labels};
use postino_telemetry::{Registry, Role};
use tokio::net::TcpListener;

use super::session::Session;
use crate::imap::ImapConfig;
use crate::login::Logins;

pub(crate) struct Server {
    pub(crate) config: ImapConfig,
    pub(crate) limits: postino_sieve::Limits,
    pub(crate) plaintext: PlaintextPolicy,
    pub(crate) tls: Option<TlsAcceptor>,
    pub(crate) logins: Arc<dyn Logins>,
    pub(crate) shutdown: Shutdown,
    pub(crate) metrics: Metrics,
}

impl Server {
    /// Serves the listener until the process stops.
    pub(crate) async fn serve(self, listener: TcpListener, net: NetConfig, rate: NetworkRate) {
        let acceptor = Acceptor {
            config: net,
            implicit_tls: None,
            rate,
            busy: Bytes::from_static(b"BYE (TRYLATER) \"too many connections\"\r\n"),
            too_often: Bytes::from_static(b"BYE (TRYLATER) \"connection rate limit exceeded\"\r\n"),
            metrics: self.metrics.listeners.of("managesieve"),
        };
        let (shutdown, server) = (self.shutdown.clone(), Arc::new(self));
        let session = move |connection| Session::new(Arc::clone(&server), connection).run();
        serve_sessions(listener, acceptor, shutdown, session).await;
    }
}

pub(crate) struct Metrics {
    listeners: ListenersMetrics,
    logins: Family<Labels<1>, Counter>,
    commands: Family<Labels<2>, Counter>,
}

impl Metrics {
    pub(crate) fn new(registry: &Registry) -> Self {
        let role = Role::Access;
        Self {
            listeners: ListenersMetrics::new(registry, role, "managesieve_"),
            logins: registry.register(
                role,
                "managesieve_logins",
                "ManageSieve logins by result",
                Family::default(),
            ),
            commands: registry.register(
                role,
                "managesieve_commands",
                "ManageSieve script commands by outcome",
                Family::default(),
            ),
        }
    }

    pub(super) fn login(&self, result: &'static str) {
        self.logins.get_or_create(&[("result", result)]).inc();
    }

    pub(super) fn command(&self, command: &'static str, outcome: &'static str) {
        self.commands
            .get_or_create(&[("command", command), ("outcome", outcome)])
            .inc();
    }
}
