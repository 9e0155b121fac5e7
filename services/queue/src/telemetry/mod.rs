//! Metrics, spans and tracking events.

pub(crate) mod metrics;
pub(crate) mod overdue;
pub(crate) mod site_outcomes;
pub(crate) mod spans;
pub(crate) mod tracking;
