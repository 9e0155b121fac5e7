//! This process's reports for `postino cluster status`.
//!
//! Any store forwards a report to the leader of shard 0. Reports avoid the retries of other calls, since
//! an answer from a leader's memory must not count as proof that the shard is available.

use std::convert::Infallible;
use std::time::Duration;

use postino_proto::cluster::v1::placement_client::PlacementClient;
use postino_proto::cluster::v1::{ProcessOverview, ReportProcessRequest};
use postino_telemetry::Role;
use postino_tls::Expiry;
use postino_types::ShardId;
use tokio::time::{Instant, sleep};

use super::unreachable::OLD_STORE;
use super::{StoreClient, timed};
use crate::Channel;
use crate::channel::reported_expiry;
use crate::lane::Lane;
use crate::retry::Verdict;

/// The interval of reports, and the timeout of one. A store keeps a report for 20 s.
const INTERVAL: Duration = Duration::from_secs(3);
/// The pause after a failure, and the timeout of the last report.
const BRIEF: Duration = Duration::from_millis(500);
/// How long no report goes to a store that has failed to take one.
const FAILED_STORE: Duration = Duration::from_secs(5);

/// Tells the stores that this process runs.
#[doc(hidden)]
pub struct ProcessReporter {
    store: StoreClient,
    report: ReportProcessRequest,
    mail_expiry: Box<dyn Fn() -> Option<Expiry> + Send + Sync>,
}

impl ProcessReporter {
    /// `roles` are the roles of this process, except the store.
    pub fn new(store: StoreClient, roles: &[Role]) -> Self {
        let process = ProcessOverview {
            name: dns_lookup::get_hostname().unwrap_or_default(),
            pid: std::process::id(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            certificate: None,
            mail_certificate: None,
        };
        let report = ReportProcessRequest {
            instance: getrandom::u64().unwrap_or_else(|_| fastrand::u64(..)),
            roles: roles.iter().map(|role| role.as_str().to_owned()).collect(),
            process: Some(process),
            leaving: false,
        };
        Self {
            store,
            report,
            mail_expiry: Box::new(|| None),
        }
    }

    /// Also reports the most urgent certificate of the mail ports, which `expiry` returns.
    pub fn with_mail_expiry(
        mut self,
        expiry: impl Fn() -> Option<Expiry> + Send + Sync + 'static,
    ) -> Self {
        self.mail_expiry = Box::new(expiry);
        self
    }

    /// Reports until it is dropped.
    #[postino_boxed::boxed]
    pub async fn run(&self) -> Infallible {
        let mut avoided: Vec<(String, Instant)> = Vec::new();
        loop {
            avoided.retain(|(_, until)| *until > Instant::now());
            let mut pause = INTERVAL;
            if let Some(endpoint) = self.choose(&avoided)
                && let Err(verdict) = self.send(&endpoint, &self.report, INTERVAL).await
            {
                tracing::debug!(%endpoint, ?verdict, "the store did not take this process's report");
                let time = match verdict {
                    Verdict::Final(error) if error.is_unknown_method() => OLD_STORE,
                    _ => FAILED_STORE,
                };
                avoided.push((endpoint, Instant::now() + time));
                pause = BRIEF;
            }
            sleep(pause).await;
        }
    }

    /// Takes this process off the list. If that fails, its last report expires.
    #[postino_boxed::boxed]
    pub async fn leave(&self) {
        let mut report = self.report.clone();
        report.leaving = true;
        if let Some(endpoint) = self.choose(&[]) {
            let _ = self.send(&endpoint, &report, BRIEF).await;
        }
    }

    /// The leader of shard 0, or else any store; a skipped one only if no other is left.
    fn choose(&self, avoided: &[(String, Instant)]) -> Option<String> {
        let is_avoided = |endpoint: &str| avoided.iter().any(|it| it.0 == endpoint);
        let is_silent = |endpoint: &str| is_avoided(endpoint) || self.store.is_skipped(endpoint);
        let (view, turn) = (self.store.lock_view(), fastrand::usize(..));
        let first = view.whom(ShardId::CONTROL, is_silent, turn);
        let chosen = first.or(view.whom(ShardId::CONTROL, is_avoided, turn));
        chosen.map(str::to_owned)
    }

    async fn send(
        &self,
        endpoint: &str,
        report: &ReportProcessRequest,
        limit: Duration,
    ) -> Result<(), Verdict> {
        let mut report = report.clone();
        // The certificate may have been renewed since the last report.
        let process = report.process.get_or_insert_default();
        process.certificate = self.store.channels().certificate_expiry();
        process.mail_certificate = (self.mail_expiry)().map(reported_expiry);
        let send = |channel: Channel, limit: Duration| {
            let request = timed(report.clone(), limit);
            async move {
                let mut stub = PlacementClient::new(channel);
                stub.report_process(request).await
            }
        };
        self.store.channels().count_control_call();
        let answer = self.store.attempt(Lane::Calls, endpoint, limit, &send);
        answer.await.map(drop)
    }
}
