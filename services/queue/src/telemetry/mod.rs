//! Metrics, spans and tracking events.

mod busiest;
pub(crate) mod metrics;
pub(crate) mod overdue;
pub(crate) mod spans;
pub(crate) mod tracking;
