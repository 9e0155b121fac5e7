//! Metrics of transport security.

use postino_telemetry::metric::{Counter, Family, Gauge, Labels};
use postino_telemetry::{Registry, Role};

/// Clones share the values.
#[derive(Clone)]
pub(super) struct PolicyMetrics {
    policies: Family<Labels<1>, Counter>,
    fetches: Family<Labels<1>, Counter>,
    validations: Family<Labels<1>, Counter>,
    pub(super) dane_off: Gauge,
}

impl PolicyMetrics {
    pub(super) fn new(registry: &Registry) -> Self {
        let family = |name, help| registry.register(Role::Routing, name, help, Family::default());
        Self {
            policies: family(
                "tls_policies",
                "TLS policy decisions by the level of the first host, or failed",
            ),
            fetches: family("mta_sts_fetches", "HTTPS fetches of MTA-STS policies"),
            validations: family("dane_lookups", "DNSSEC lookups of MX and TLSA records"),
            dane_off: registry.register(
                Role::Routing,
                "dane_off",
                "1 if DANE is off because DNSSEC does not work through the resolver",
                Gauge::default(),
            ),
        }
    }

    pub(super) fn decided(&self, level: &'static str) {
        self.policies.get_or_create(&[("level", level)]).inc();
    }

    pub(super) fn fetched(&self, outcome: &'static str) {
        self.fetches.get_or_create(&[("outcome", outcome)]).inc();
    }

    pub(super) fn validated(&self, outcome: &'static str) {
        let labels = [("outcome", outcome)];
        self.validations.get_or_create(&labels).inc();
    }
}
