//! The loop that obtains and renews the certificate. One process orders at a time.

use std::path::Path;
use std::time::Duration;

use postino_client::StoreClient;
use postino_clock::wall_ms;
use postino_proto::store::v1::ListHostedRequest;
use postino_proto::{ACME_CERTIFICATE, ACME_RENEWAL};
use postino_telemetry::metric::{Counter, Family, Gauge, Labels};
use postino_telemetry::{Registry, Role};
use postino_tls::{FileError, files};
use tokio::time::{sleep, timeout};

use super::follower::POLL;
use super::order::{Ca, Outcome};
use super::plan::{Backoff, Plan, Schedule};
use super::records::{self, Certificate};
use super::{AcmeConfig, AcmeError, Challenge, advice};
use crate::config::is_host;

/// The names of each hosted domain.
const PREFIXES: [&str; 3] = ["mta-sts", "autoconfig", "autodiscover"];
/// How long an attempt may take, with all its orders.
const ATTEMPT: Duration = Duration::from_secs(300);
/// How long other processes wait for an attempt that does not report its end.
const LEASE_MS: u64 = 360_000;
/// How often storing a new certificate is tried; each call retries for `store_client.call_timeout`.
const WRITES: usize = 6;

/// Orders a certificate whenever one is due.
pub struct Renewal {
    config: AcmeConfig,
    store: StoreClient,
    challenge: Challenge,
    configured: Vec<String>,
    issued: Counter,
    failed: Counter,
    missing: Gauge,
}

impl Renewal {
    /// `names` are the hostname, then the other configured names. Fails if `acme.ca_file` is unusable.
    pub fn new(
        config: AcmeConfig,
        store: StoreClient,
        challenge: Challenge,
        names: &[String],
        registry: &Registry,
    ) -> Result<Self, FileError> {
        if let Some(file) = &config.ca_file {
            files::certificates(file, &files::read(file)?)?;
        }
        let mut configured = Vec::new();
        for name in names
            .iter()
            .map(|name| name.trim_end_matches('.').to_ascii_lowercase())
        {
            if !configured.contains(&name) {
                configured.push(name);
            }
        }
        let help = "ACME orders, by outcome";
        let orders: Family<Labels<1>, Counter> =
            registry.register(Role::Access, "acme_orders", help, Family::default());
        let help = "Names that the ACME certificate should cover and does not";
        Ok(Self {
            config,
            store,
            challenge,
            configured,
            issued: orders.get_or_create_owned(&[("outcome", "issued")]),
            failed: orders.get_or_create_owned(&[("outcome", "failed")]),
            missing: registry.register(Role::Access, "acme_missing_names", help, Gauge::default()),
        })
    }

    /// Checks every `interval` whether an order is due. Never returns.
    #[postino_boxed::boxed]
    pub async fn run(self, interval: Duration) {
        loop {
            match self.check().await {
                Ok(()) => {}
                // Expected before `cluster init` and during an upgrade.
                Err(AcmeError::Store(error)) => tracing::debug!(%error, "ACME waits for the store"),
                Err(error) => tracing::warn!(%error, "ACME cannot order"),
            }
            sleep(interval.max(POLL)).await;
        }
    }

    async fn wanted(&self) -> Result<Vec<String>, AcmeError> {
        let (mut wanted, mut after) = (self.configured.clone(), String::new());
        loop {
            let mut page = self.store.list_hosted(ListHostedRequest { after }).await?;
            for domain in &page.domains {
                let names = PREFIXES
                    .map(|prefix| format!("{prefix}.{domain}"))
                    .into_iter();
                wanted
                    .extend(names.filter(|name| is_host(name) && !self.configured.contains(name)));
            }
            match page.domains.pop() {
                Some(last) if page.more => after = last,
                _ => return Ok(wanted),
            }
        }
    }

    async fn check(&self) -> Result<(), AcmeError> {
        // The schedule is read first and written last, so an unchanged version proves that the
        // certificate read here is the latest.
        let key = self.config.key("schedule");
        let (schedule, version) = records::read::<Schedule>(&self.store, &key).await?;
        let (current, issue) = records::read::<Certificate>(&self.store, ACME_CERTIFICATE).await?;
        let current = current.filter(|it| it.directory == self.config.directory);
        let (unwanted, request) = records::read::<u64>(&self.store, ACME_RENEWAL).await?;
        let request = (unwanted == Some(issue)).then_some(request);
        let renew_ms = match (&current, request) {
            (None, _) => None,
            (Some(_), Some(_)) => Some(0),
            (Some(current), None) => {
                advice::renewal_time(&self.config, &self.store, current).await?
            }
        };
        let wanted = self.wanted().await?;
        let plan = Plan {
            wanted: &wanted,
            configured: self.configured.len(),
            current: current.as_ref(),
            renew_ms,
        };
        self.missing
            .set(plan.missing().try_into().unwrap_or(i64::MAX));
        let (mut schedule, now) = (schedule.unwrap_or_default(), wall_ms());
        schedule.names.retain(|name, _| wanted.contains(name));
        if let Some(request) = request {
            schedule.serve(request, now);
        }
        let names = plan.names(&schedule, now);
        let Some(names) = names.filter(|_| now >= schedule.orders.until_ms) else {
            return Ok(());
        };
        schedule.attempt = fastrand::u64(..);
        schedule.lease_ms = now + LEASE_MS;
        schedule.orders.until_ms = schedule.lease_ms;
        let Some(version) = records::swap(&self.store, &key, &schedule, version).await? else {
            return Ok(());
        };
        let attempt = timeout(ATTEMPT, self.attempt(&plan, names, &mut schedule)).await;
        schedule.lease_ms = 0;
        let retry = self.config.retry.as_millis();
        match attempt.unwrap_or(Err(AcmeError::Timeout)) {
            Ok(()) => {
                let until_ms = wall_ms().saturating_add(retry);
                schedule.orders = Backoff {
                    failures: 0,
                    until_ms,
                };
            }
            Err(error) => {
                self.failed.inc();
                schedule.orders.fail(wall_ms(), retry);
                tracing::warn!(%error, failures = schedule.orders.failures, "ACME order failed");
            }
        }
        records::swap(&self.store, &key, &schedule, version).await?;
        Ok(())
    }

    /// Orders, and orders again without the names that failed while that is of use.
    async fn attempt(
        &self,
        plan: &Plan<'_>,
        mut names: Vec<String>,
        schedule: &mut Schedule,
    ) -> Result<(), AcmeError> {
        let ca = Ca::connect(&self.config, &self.store, self.challenge).await?;
        loop {
            let replaces = plan.current.and_then(advice::identifier);
            let refused = match ca.order(&names, replaces).await? {
                Outcome::Issued(pem) => {
                    schedule.names.retain(|name, _| !names.contains(name));
                    return self.keep(pem, names).await;
                }
                Outcome::Refused(refused) => refused,
            };
            self.failed.inc();
            let now = wall_ms();
            for (name, reason) in refused {
                tracing::warn!(name, reason, "ACME validation failed");
                names.retain(|other| *other != name);
                let backoff = schedule.names.entry(name).or_default();
                backoff.fail(now, self.config.retry.as_millis());
            }
            if !plan.is_worth(&names, schedule, now) {
                return Ok(());
            }
        }
    }

    async fn keep(&self, pem: String, names: Vec<String>) -> Result<(), AcmeError> {
        let chain = files::certificates(Path::new("the CA's response"), pem.as_bytes())?;
        let expiry = chain.first().and_then(postino_tls::expiry);
        let certificate = Certificate {
            expires_ms: expiry.ok_or(AcmeError::Unreadable)?.as_secs() * 1000,
            issued_ms: wall_ms(),
            directory: self.config.directory.clone(),
            pem,
            names,
        };
        let request = records::write(ACME_CERTIFICATE, &certificate)?;
        // CAs limit duplicate certificates, so a short store outage must not lose this one.
        let mut stored = self.store.put_record(request.clone()).await;
        for _ in 1..WRITES {
            if stored.is_err() {
                stored = self.store.put_record(request.clone()).await;
            }
        }
        stored?;
        self.issued.inc();
        tracing::info!(names = ?certificate.names, "ACME certificate issued");
        Ok(())
    }
}
