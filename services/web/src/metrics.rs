//! Metrics of the web listener.

use std::time::Instant;

use axum::http::StatusCode;
use postino_net::{LetterMemory, ListenersMetrics};
use postino_telemetry::metric::{Buckets, Counter, DurationsBy, Family, Labels};
use postino_telemetry::{Registry, Role};

pub(crate) struct Metrics {
    pub(crate) listeners: ListenersMetrics,
    requests: Family<Labels<2>, Counter>,
    durations: DurationsBy,
}

impl Metrics {
    pub(crate) fn new(registry: &Registry) -> Self {
        let role = Role::Access;
        Self {
            listeners: ListenersMetrics::new(registry, role, "web_"),
            requests: registry.register(
                role,
                "web_requests",
                "Requests to the web listener, by outcome",
                Family::default(),
            ),
            durations: registry.durations(
                role,
                "web_request_duration_seconds",
                "Time from a web request to its response",
                Buckets::ANSWERS,
            ),
        }
    }

    pub(crate) fn answered(&self, kind: &'static str, status: StatusCode, began: Instant) {
        let outcome = match status {
            StatusCode::TOO_MANY_REQUESTS => "limited",
            status if status.is_server_error() => "failed",
            status if status.is_client_error() => "refused",
            _ => "done",
        };
        let request = ("request", kind);
        self.requests
            .get_or_create(&[request, ("outcome", outcome)])
            .inc();
        self.durations.with(&[request]).since(began);
    }
}

pub(crate) fn report_waiting(registry: &Registry, memory: LetterMemory) {
    registry.source(move |to| {
        to.gauge(
            "postino_access_web_requests_waiting",
            "JMAP and DAV requests that wait for access.message_memory",
        )
        .put(&[], memory.waiting());
    });
}
