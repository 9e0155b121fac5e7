//! Tracks whether DNSSEC works through the configured name servers. If it does not, DANE is off.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};

use super::metrics::PolicyMetrics;
use crate::dns::validator::{Probe, Validator};

/// How long after the start of the first probe deliveries wait for its result.
const GRACE: Duration = Duration::from_millis(500);
/// The interval between probes while DNSSEC does not work.
const INTERVAL: Duration = Duration::from_secs(60);

/// The validator and the last probe result.
pub(super) struct Dnssec {
    pub(super) validator: Validator,
    result: watch::Sender<Option<Probe>>,
    /// When the first and the latest background probe started.
    started: Mutex<Option<(Instant, Instant)>>,
    metrics: PolicyMetrics,
}

impl Dnssec {
    /// Sends no query until the first delivery needs DNSSEC.
    pub(super) fn new(validator: Validator, metrics: PolicyMetrics) -> Arc<Self> {
        Arc::new(Self {
            validator,
            result: watch::Sender::new(None),
            started: Mutex::new(None),
            metrics,
        })
    }

    /// Whether answers about `name` can be validated.
    pub(super) async fn works_for(self: &Arc<Self>, name: &str) -> bool {
        match self.works().await {
            Some(works) => works,
            // A slow or lost probe must not take DANE from a domain whose signatures do arrive.
            None => self.validator.looks_signed(name).await && self.probe().await,
        }
    }

    /// Whether answers can be validated; `None` while no probe is answered.
    pub(super) async fn works(self: &Arc<Self>) -> Option<bool> {
        if *self.result.borrow() == Some(Probe::Validates) {
            return Some(true);
        }
        let first = self.probe_if_due();
        let mut results = self.result.subscribe();
        let _ = timeout_at(first + GRACE, results.wait_for(Option::is_some)).await;
        let result = *results.borrow();
        match result {
            Some(Probe::Validates) => Some(true),
            Some(Probe::Stripped | Probe::Invalid) => Some(false),
            None | Some(Probe::Unanswered) => None,
        }
    }

    /// Probes now, and returns whether DNSSEC works.
    pub(super) async fn probe(&self) -> bool {
        let found = self.validator.probe().await;
        self.result.send_if_modified(|result| {
            let next = after(*result, found);
            let changed = result.replace(next) != Some(next);
            if changed {
                self.report(next);
            }
            changed
        });
        *self.result.borrow() == Some(Probe::Validates)
    }

    /// Returns when the first probe started.
    fn probe_if_due(self: &Arc<Self>) -> Instant {
        let now = Instant::now();
        let mut started = self.started.lock().unwrap_or_else(PoisonError::into_inner);
        let first = started.map_or(now, |(first, _)| first);
        if started.is_none_or(|(_, latest)| now >= latest + INTERVAL) {
            *started = Some((first, now));
            let this = Arc::clone(self);
            postino_task::spawn(async move { this.probe().await });
        }
        first
    }

    fn report(&self, result: Probe) {
        let reason = match result {
            Probe::Validates => None,
            Probe::Stripped => Some("the resolver strips DNSSEC signatures"),
            Probe::Invalid => Some("the root zone does not validate; check clock and trust anchor"),
            Probe::Unanswered => Some("the resolver does not answer a query for the root zone"),
        };
        self.metrics.dane_off.set(reason.is_some().into());
        match reason {
            None => tracing::info!("DANE is on: DNSSEC validation works"),
            Some(reason) => tracing::warn!(
                "DANE is off: {reason}. Set routing.dns to a resolver that passes DNSSEC records"
            ),
        }
    }
}

/// Lost packets must not turn DANE off: only an answer without signatures does.
fn after(last: Option<Probe>, found: Probe) -> Probe {
    match (last, found) {
        (Some(Probe::Validates), Probe::Invalid | Probe::Unanswered) => Probe::Validates,
        _ => found,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_stripped_signatures_turn_dane_off() {
        use Probe::{Invalid, Stripped, Unanswered, Validates};
        assert_eq!(after(Some(Validates), Unanswered), Validates);
        assert_eq!(after(Some(Validates), Invalid), Validates);
        assert_eq!(after(Some(Validates), Stripped), Stripped);
        assert_eq!(after(Some(Stripped), Validates), Validates);
        assert_eq!(after(None, Invalid), Invalid);
    }
}
