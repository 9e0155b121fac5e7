//! Counts and logs binds and syncs.

use postino_proto::admin::v1::SyncReport;
use postino_proto::routing::v1::BindResult;
use postino_telemetry::metric::{Counter, Family, Labels};
use postino_telemetry::{Registry, Role};

type ByOutcome = Family<Labels<1>, Counter>;

pub(super) struct Metrics {
    binds: ByOutcome,
    syncs: ByOutcome,
}

impl Metrics {
    pub(super) fn new(registry: &Registry) -> Self {
        let register = |name, help, outcomes: [&'static str; 3]| {
            let family = registry.register(Role::Routing, name, help, ByOutcome::default());
            for outcome in outcomes {
                drop(family.get_or_create(&[("outcome", outcome)]));
            }
            family
        };
        Self {
            binds: register(
                "ldap_binds",
                "Passwords checked by LDAP bind",
                ["accepted", "rejected", "unavailable"],
            ),
            syncs: register(
                "ldap_syncs",
                "Directory syncs, without dry runs",
                ["succeeded", "stopped", "failed"],
            ),
        }
    }

    pub(super) fn bound(&self, result: BindResult) {
        let outcome = match result {
            BindResult::Accepted => "accepted",
            BindResult::Rejected => "rejected",
            BindResult::Unavailable => "unavailable",
        };
        self.binds.get_or_create(&[("outcome", outcome)]).inc();
    }

    pub(super) fn synced(&self, domain: &str, report: &SyncReport) {
        let (error, problems) = (&report.error, report.problem_count);
        let outcome = match (error.is_empty(), report.stopped) {
            (true, _) => "succeeded",
            (false, true) => "stopped",
            (false, false) => "failed",
        };
        self.syncs.get_or_create(&[("outcome", outcome)]).inc();
        if !error.is_empty() {
            tracing::warn!(domain, error, "the directory sync failed");
        } else if !report.counts.is_empty() {
            tracing::info!(domain, changes = ?report.counts, problems, "the directory was synchronised");
        }
    }
}
