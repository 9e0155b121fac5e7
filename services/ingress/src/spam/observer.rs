//! The span and the metrics of the spam checks.

use std::fmt::Display;
use std::time::Instant;

use postino_telemetry::metric::{Buckets, Counter, DurationsBy, Family, Labels};
use postino_telemetry::{Registry, Role, mark};
use postino_types::{EnhancedStatus, Reply};
use tracing::Span;
use tracing::field::Empty;

use super::config::OnFailure;
use super::dns_list::{DnsList, Listing};
use crate::checks::Verdict;

#[derive(Clone)]
pub(crate) struct Observer {
    results: Family<Labels<2>, Counter>,
    durations: DurationsBy,
    listings: Family<[(&'static str, String); 2], Counter>,
}

impl Observer {
    pub(crate) fn new(registry: &Registry) -> Self {
        let role = Role::Ingress;
        Self {
            results: registry.register(
                role,
                "spam_checks",
                "Spam checks by check and result",
                Family::default(),
            ),
            durations: registry.durations(
                role,
                "spam_check_duration_seconds",
                "Time spent waiting for a spam check",
                Buckets::ANSWERS,
            ),
            listings: registry.register(
                role,
                "dns_list_lookups",
                "Lookups in DNS block and allow lists by list and result",
                Family::default(),
            ),
        }
    }

    /// Starts the span and the clock of one check.
    pub(crate) fn start(&self, check: &'static str) -> Observation<'_> {
        let span = tracing::info_span!(
            "mail.spam_check",
            spam.check = check,
            spam.result = Empty,
            spam.score = Empty,
        );
        Observation {
            observer: self,
            check,
            span,
            began: Instant::now(),
        }
    }

    pub(crate) fn listing(&self, list: &DnsList, listing: Listing) {
        let result = match listing {
            Listing::Listed => "listed",
            Listing::NotListed => "not_listed",
            Listing::Error => "error",
        };
        let labels = [
            ("list", list.name().to_owned()),
            ("result", result.to_owned()),
        ];
        self.listings.get_or_create(&labels).inc();
    }
}

/// A check in progress.
pub(crate) struct Observation<'a> {
    observer: &'a Observer,
    check: &'static str,
    pub(crate) span: Span,
    began: Instant,
}

impl Observation<'_> {
    /// The check has reached a verdict.
    pub(crate) fn decided(self, verdict: Verdict) -> Verdict {
        let result = match verdict {
            Verdict::Pass => "pass",
            Verdict::Spam => "junk",
            Verdict::Discard => "discard",
            Verdict::Defer(_) => "defer",
            Verdict::Refuse(_) => "reject",
        };
        if verdict != Verdict::Pass {
            self.span
                .in_scope(|| tracing::debug!("{} check: {result}", self.check));
        }
        self.finish(result);
        verdict
    }

    /// The check does not apply to the message.
    pub(crate) fn skipped(self) {
        self.finish("skipped");
    }

    /// The check has failed. Returns the verdict that `on_failure` prescribes.
    pub(crate) fn failed(self, error: impl Display, on_failure: OnFailure) -> Verdict {
        self.span
            .in_scope(|| tracing::warn!(%error, "{} check failed", self.check));
        mark::failed(&self.span, "the check failed");
        self.finish("error");
        match on_failure {
            OnFailure::Accept => Verdict::Pass,
            OnFailure::Defer => {
                let text = "The content filter is unavailable, try again later";
                Verdict::Defer(Reply::new(451, EnhancedStatus::temporary(7, 1), text))
            }
        }
    }

    fn finish(self, result: &'static str) {
        self.span.record("spam.result", result);
        let check = ("check", self.check);
        self.observer
            .results
            .get_or_create(&[check, ("result", result)])
            .inc();
        self.span
            .in_scope(|| self.observer.durations.with(&[check]).since(self.began));
    }
}
