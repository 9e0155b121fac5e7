//! Metrics: one registry per process.
//!
//! Names follow Prometheus' conventions: `postino_<role>_<thing>_<unit>`, or `postino_<thing>_<unit>`
//! for what all roles share; base units (seconds, bytes); counters end in `_total`, times of day in
//! `_timestamp_seconds`. Labels have values from a list that is known beforehand, or from a bounded
//! one ([`Busiest`]): no addresses, no accounts, no ids.
//!
//! Counters and gauges are those of `prometheus_client`; whoever counts in a hot path keeps the one
//! that it counts with, instead of looking it up by its labels. [`Durations`] are our own: they take
//! no lock, and carry exemplars. What is computed when it is asked for writes itself into the
//! [`Exposition`].

mod busiest;
mod durations;
mod exposition;
mod format;
mod outcomes;

use std::sync::{Arc, Mutex, PoisonError};

use prometheus_client::encoding::text;
use prometheus_client::registry::Metric;

use crate::Role;

pub use busiest::Busiest;
pub use durations::{Buckets, Durations, DurationsBy};
pub use exposition::{Exposition, Samples};
pub use format::MetricsFormat;
pub use outcomes::Outcomes;

/// The kinds of metrics, and the means to label them.
pub mod metric {
    /// Names and values of a metric's labels.
    pub type Labels<const N: usize> = [(&'static str, &'static str); N];

    /// How many customers a process's metrics name.
    pub const NAMED_CUSTOMERS: usize = 20;

    pub use super::{Buckets, Busiest, Durations, DurationsBy, Exposition, Outcomes, Samples};
    pub use prometheus_client::metrics::counter::Counter;
    pub use prometheus_client::metrics::family::Family;
    pub use prometheus_client::metrics::gauge::Gauge;
}

/// Writes metrics that are computed when they are asked for.
type Source = Box<dyn Fn(&mut Exposition) + Send>;

/// The process's metrics; clones share them.
#[derive(Clone, Default)]
pub struct Registry(Arc<Mutex<Inner>>);

#[derive(Default)]
struct Inner {
    kept: prometheus_client::registry::Registry,
    sources: Vec<Source>,
}

impl Registry {
    /// No metrics yet.
    pub fn new() -> Self {
        Self::default()
    }

    /// Adds a metric as `postino_<role>_<name>` and gives it back. `name` ends in its unit, such as
    /// `accepted_bytes`; counters get `_total` appended when they are written.
    pub fn register<M: Metric + Clone>(&self, role: Role, name: &str, help: &str, metric: M) -> M {
        let full = format!("postino_{role}_{name}");
        self.lock().kept.register(full, help, metric.clone());
        metric
    }

    /// Adds a histogram of durations as `postino_<role>_<name>`, which ends in `_seconds`.
    pub fn durations(
        &self,
        role: Role,
        name: &str,
        help: &'static str,
        buckets: Buckets,
    ) -> DurationsBy {
        let name = format!("postino_{role}_{name}");
        let durations = DurationsBy::new(buckets);
        let written = durations.clone();
        self.source(move |exposition| written.write(exposition, &name, help));
        durations
    }

    /// Adds metrics that are computed when they are asked for.
    pub fn source(&self, source: impl Fn(&mut Exposition) + Send + 'static) {
        self.lock().sources.push(Box::new(source));
    }

    /// The text of `/metrics`.
    pub fn encode(&self, format: MetricsFormat) -> String {
        let inner = self.lock();
        let mut encoded = String::new();
        // Writing to a String does not fail.
        if let Err(error) = text::encode_registry(&mut encoded, &inner.kept) {
            tracing::error!(%error, "metrics cannot be written");
        }
        let mut exposition = Exposition::after(encoded, format);
        inner
            .sources
            .iter()
            .for_each(|source| source(&mut exposition));
        drop(inner);
        format.finish(exposition.into_text())
    }

    fn lock(&self) -> std::sync::MutexGuard<'_, Inner> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn registry() -> Registry {
        let registry = Registry::new();
        let letters: metric::Counter =
            registry.register(Role::Ingress, "letters", "Letters", Default::default());
        letters.inc();
        let waits = registry.durations(Role::Queue, "wait_seconds", "Waits", Buckets::SYNCS);
        waits.with(&[("to", "a \"b\"")]).observe(Duration::ZERO);
        registry.source(|exposition| exposition.gauge("postino_room_bytes", "Room").put(&[], 7));
        registry
    }

    #[test]
    fn all_kinds_are_written_in_the_new_format() {
        let text = registry().encode(MetricsFormat::OpenMetrics);
        for line in [
            "# HELP postino_ingress_letters Letters.",
            "# TYPE postino_ingress_letters counter",
            "postino_ingress_letters_total 1",
            "# TYPE postino_queue_wait_seconds histogram",
            "postino_queue_wait_seconds_bucket{to=\"a \\\"b\\\"\",le=\"0.0001\"} 1",
            "postino_queue_wait_seconds_bucket{to=\"a \\\"b\\\"\",le=\"+Inf\"} 1",
            "postino_queue_wait_seconds_count{to=\"a \\\"b\\\"\"} 1",
            "# HELP postino_room_bytes Room.",
            "postino_room_bytes 7",
        ] {
            assert!(text.lines().any(|found| found == line), "{line}\n{text}");
        }
        assert!(text.ends_with("\n# EOF\n"));
    }

    #[test]
    fn the_old_format_names_counters_in_full() {
        let text = registry().encode(MetricsFormat::Text);
        for line in [
            "# HELP postino_ingress_letters_total Letters.",
            "# TYPE postino_ingress_letters_total counter",
            "postino_ingress_letters_total 1",
            "# TYPE postino_queue_wait_seconds histogram",
        ] {
            assert!(text.lines().any(|found| found == line), "{line}\n{text}");
        }
        assert!(!text.contains("EOF"));
    }
}
