//! What listeners count: sessions that are open, how many there may be, and connections that
//! became none.

use postino_telemetry::metric::{Counter, Family, Gauge, Labels};
use postino_telemetry::{Registry, Role};

use crate::Refusal;

/// The metrics of all listeners of one protocol.
#[derive(Debug, Clone, Default)]
pub struct ListenersMetrics {
    sessions: Family<Labels<1>, Gauge>,
    limits: Family<Labels<1>, Gauge>,
    rejected: Family<Labels<2>, Counter>,
}

impl ListenersMetrics {
    /// Adds them to a registry. `protocol` tells them from others of the same role: `imap_`, or
    /// nothing.
    pub fn new(registry: &Registry, role: Role, protocol: &str) -> Self {
        let name = |name: &str| format!("{protocol}{name}");
        let metrics = Self::default();
        let Self {
            sessions,
            limits,
            rejected,
        } = metrics.clone();
        let help = "Open sessions";
        registry.register(role, &name("sessions"), help, sessions);
        let help = "Maximum number of open sessions";
        registry.register(role, &name("sessions_limit"), help, limits);
        let help = "Connections rejected before a session began";
        registry.register(role, &name("connections_rejected"), help, rejected);
        metrics
    }

    /// Those of one listener.
    pub fn of(&self, listener: &'static str) -> ListenerMetrics {
        let listener = ("listener", listener);
        let rejected = |reason| {
            self.rejected
                .get_or_create_owned(&[listener, ("reason", reason)])
        };
        ListenerMetrics {
            sessions: self.sessions.get_or_create_owned(&[listener]),
            limit: self.limits.get_or_create_owned(&[listener]),
            full: rejected("listener_full"),
            address_full: rejected("address_full"),
            too_often: rejected("address_rate"),
            no_tls: rejected("tls_handshake"),
            no_proxy_header: rejected("proxy_header"),
            not_accepted: rejected("not_accepted"),
        }
    }
}

/// The metrics of one listener; by default nobody sees them.
#[derive(Debug, Clone, Default)]
pub struct ListenerMetrics {
    sessions: Gauge,
    limit: Gauge,
    full: Counter,
    address_full: Counter,
    too_often: Counter,
    no_tls: Counter,
    no_proxy_header: Counter,
    not_accepted: Counter,
}

impl ListenerMetrics {
    pub(crate) fn limited_to(&self, sessions: usize) {
        self.limit.set(i64::try_from(sessions).unwrap_or(i64::MAX));
    }

    /// Counts a session until it is dropped, however it ends.
    pub(crate) fn session(&self) -> OpenSession {
        self.sessions.inc();
        OpenSession(self.sessions.clone())
    }

    pub(crate) fn refused(&self, refusal: Refusal) {
        match refusal {
            Refusal::Total => self.full.inc(),
            Refusal::PerAddress => self.address_full.inc(),
            Refusal::TooOften => self.too_often.inc(),
        };
    }

    /// Counts a connection whose TLS handshake failed.
    pub fn without_tls(&self) {
        self.no_tls.inc();
    }

    pub(crate) fn without_proxy_header(&self) {
        self.no_proxy_header.inc();
    }

    pub(crate) fn not_accepted(&self) {
        self.not_accepted.inc();
    }
}

/// A session that counts.
pub(crate) struct OpenSession(Gauge);

impl Drop for OpenSession {
    fn drop(&mut self) {
        self.0.dec();
    }
}
