//! This process's reports for `postino cluster status`. Their answers tell it the stores' time and the
//! telemetry overrides.
//!
//! Any store forwards a report to the leader of shard 0. Reports avoid the retries of other calls, since
//! an answer from a leader's memory must not count as proof that the shard is available.

use std::convert::Infallible;
use std::time::Duration;

use postino_proto::cluster::v1::placement_client::PlacementClient;
use postino_proto::cluster::v1::{
    ListenerAddress, ProcessOverview, ReportProcessRequest, ServedCertificates, SettingDigests,
};
use postino_telemetry::Role;
use postino_tls::Expiry;
use postino_types::ShardId;
use tokio::time::{Instant, sleep};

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
pub struct ProcessReporter {
    store: StoreClient,
    report: ReportProcessRequest,
    certificates: Box<dyn Fn() -> Option<ServedCertificates> + Send + Sync>,
    clients_hidden: Option<Box<dyn Fn() -> bool + Send + Sync>>,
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
            listeners: Vec::new(),
            clients_hidden: false,
            clock_ahead_ms: 0,
        };
        let report = ReportProcessRequest {
            instance: getrandom::u64().unwrap_or_else(|_| fastrand::u64(..)),
            roles: roles.iter().map(|role| role.as_str().to_owned()).collect(),
            process: Some(process),
            leaving: false,
            certificates: None,
            settings: None,
            clock_ms: 0,
        };
        Self {
            store,
            report,
            certificates: Box::new(|| None),
            clients_hidden: None,
        }
    }

    /// Also reports the certificates of the mail ports, which `served` returns.
    pub fn with_certificates(
        mut self,
        served: impl Fn() -> Option<ServedCertificates> + Send + Sync + 'static,
    ) -> Self {
        self.certificates = Box::new(served);
        self
    }

    /// Also reports where `postino probe` reaches this process.
    pub fn with_listeners(mut self, listeners: Vec<ListenerAddress>) -> Self {
        self.report.process.get_or_insert_default().listeners = listeners;
        self
    }

    /// Also reports the settings, which the stores compare with those of other processes.
    pub fn with_settings(mut self, settings: SettingDigests) -> Self {
        self.report.settings = Some(settings);
        self
    }

    /// Also reports whether outside mail keeps coming from private addresses; `None` without an ingress.
    pub fn with_clients_hidden(mut self, ask: Option<Box<dyn Fn() -> bool + Send + Sync>>) -> Self {
        self.clients_hidden = ask;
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
                avoided.push((endpoint, Instant::now() + FAILED_STORE));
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
        process.clients_hidden = self.clients_hidden.as_ref().is_some_and(|ask| ask());
        report.certificates = (self.certificates)();
        let served = report.certificates.iter().flat_map(|it| &it.certificates);
        let most_urgent = served.min_by_key(|it| it.overdue_from).map(|it| Expiry {
            at: it.not_after,
            warn_from: it.overdue_from,
            is_ca: false,
        });
        process.mail_certificate = most_urgent.map(reported_expiry);
        report.clock_ms = postino_clock::wall_ms();
        let sent = postino_clock::uptime();
        let send = |channel: Channel, limit: Duration| {
            let request = timed(report.clone(), limit);
            async move {
                let mut stub = PlacementClient::new(channel);
                stub.report_process(request).await
            }
        };
        self.store.channels().count_control_call();
        let answer = self.store.attempt(Lane::Calls, endpoint, limit, &send);
        let answer = answer.await?.into_inner();
        crate::follow_overrides(answer.telemetry);
        let clock_ms = answer.clock_ms;
        // A process that was suspended meanwhile has an outdated answer.
        if postino_clock::uptime().saturating_sub(sent) <= limit && self.store.follows(clock_ms) {
            postino_clock::agree(clock_ms);
        }
        Ok(())
    }
}
