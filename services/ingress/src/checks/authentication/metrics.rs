//! Metrics of sender authentication.

use std::time::Instant;

use postino_telemetry::metric::{Buckets, Counter, Durations, Family, Labels};
use postino_telemetry::{Registry, Role};

use super::decision::Action;

pub(super) struct Metrics {
    results: Family<Labels<2>, Counter>,
    actions: Family<Labels<1>, Counter>,
    durations: Durations,
}

impl Metrics {
    pub(super) fn new(registry: &Registry) -> Self {
        let role = Role::Ingress;
        let durations = registry.durations(
            role,
            "authentication_duration_seconds",
            "Time to verify SPF, DKIM, DMARC and ARC at the end of data",
            Buckets::ANSWERS,
        );
        Self {
            results: registry.register(
                role,
                "authentication_results",
                "Verified messages by method and result",
                Family::default(),
            ),
            actions: registry.register(
                role,
                "dmarc_actions",
                "Verified messages by the action taken",
                Family::default(),
            ),
            durations: durations.with(&[]),
        }
    }

    pub(super) fn result(&self, method: &'static str, result: &'static str) {
        let labels = [("method", method), ("result", result)];
        self.results.get_or_create(&labels).inc();
    }

    pub(super) fn finished(&self, action: &Action, began: Instant) {
        self.actions
            .get_or_create(&[("action", action.name())])
            .inc();
        self.durations.since(began);
    }
}
