//! Sends aggregate reports from the counts that ingress and queue processes have saved. Every queue
//! process does this; a claim in the store lets one of them send each report.

mod send;

use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt as _;
use postino_client::{CallError, RoutingClient, StoreClient};
use postino_clock::now_ms;
use postino_config::reports::ReportsConfig;
use postino_net::Shutdown;
use postino_proto::store::v1::{ListStoredRecordsRequest, Record, RecordKind};
use postino_report::{
    COUNTS_PREFIX, CountsKey, Kind, Metadata, Schedule, Tally, dmarc, merge, tls,
};
use postino_telemetry::metric::{Counter, Family, Labels};
use postino_telemetry::{Registry, Role, role};
use postino_types::EmailAddress;

use crate::dkim::Keyring;
use crate::remote::TlsCounts;

/// Reports that are worked on at once.
const CONCURRENCY: usize = 8;
/// Time to save the counts when the process stops.
const LAST_SAVE: Duration = Duration::from_secs(3);

/// Counts TLS sessions, and sends DMARC and TLS reports.
pub struct Reporter {
    store: StoreClient,
    routing: RoutingClient,
    keyring: Keyring,
    from: EmailAddress,
    schedule: Schedule,
    pub(crate) tls: Option<Arc<TlsCounts>>,
    outcomes: Family<Labels<2>, Counter>,
}

/// Writes the XML or JSON of a report.
type Writer = Box<dyn Fn(&Metadata) -> Vec<u8> + Send + Sync>;

impl Reporter {
    /// `None` if sending reports is off.
    pub fn new(
        config: &ReportsConfig,
        store: StoreClient,
        routing: RoutingClient,
        registry: &Registry,
    ) -> Option<Self> {
        let from = config.sender()?;
        let schedule = Schedule::new(config.interval.get());
        let counts = || TlsCounts {
            tally: Tally::new(Kind::Tls, schedule, fastrand::u64(..)),
            dropped: registry.register(
                Role::Queue,
                "report_rows_dropped",
                "Sessions left out of TLS reports because of the size limit",
                Counter::default(),
            ),
        };
        Some(Self {
            keyring: Keyring::new(Arc::new(store.clone())),
            store,
            routing,
            from,
            schedule,
            tls: config.send_tls.then(counts).map(Arc::new),
            outcomes: registry.register(
                Role::Queue,
                "reports_sent",
                "Due aggregate reports by kind and outcome",
                Family::default(),
            ),
        })
    }

    /// Works until `shutdown` begins.
    #[postino_boxed::boxed]
    pub async fn run(self, shutdown: Shutdown) {
        let saving = async {
            loop {
                tokio::time::sleep(self.schedule.tick()).await;
                self.save().await;
            }
        };
        let sending = async {
            loop {
                tokio::time::sleep(self.schedule.tick()).await;
                if let Err(error) = self.round().await {
                    tracing::warn!(%error, "reports cannot be sent now");
                }
            }
        };
        let working = async {
            tokio::select! {
                _ = saving => {}
                _ = sending => {}
                () = shutdown.begun() => {}
            }
            if tokio::time::timeout(LAST_SAVE, self.save()).await.is_err() {
                tracing::warn!("the latest TLS counts were not saved");
            }
        };
        role(Role::Queue, working).await;
    }

    async fn save(&self) {
        let Some(counts) = &self.tls else { return };
        for mut unsaved in counts.tally.unsaved(now_ms() / 1000) {
            let value = std::mem::take(&mut unsaved.value).into();
            match self
                .store
                .put_report_counts(unsaved.key.clone(), value)
                .await
            {
                Ok(()) => counts.tally.saved(&unsaved),
                Err(error) => return tracing::warn!(%error, "TLS counts cannot be saved"),
            }
        }
    }

    /// Sends the reports that are due, oldest first and one bucket at a time.
    async fn round(&self) -> Result<(), CallError> {
        let mut after = String::new();
        loop {
            let (first, next) = self.page(COUNTS_PREFIX, after).await?;
            let Some(record) = first.first() else {
                if next.is_empty() {
                    return Ok(());
                }
                after = next;
                continue;
            };
            after = match CountsKey::parse(&record.key) {
                Some(key) if !self.schedule.is_due(key.begin, now_ms() / 1000) => return Ok(()),
                Some(key) => {
                    self.send_bucket(&key).await?;
                    format!("{}~", key.bucket)
                }
                None => record.key.clone(),
            };
        }
    }

    async fn page(&self, prefix: &str, after: String) -> Result<(Vec<Record>, String), CallError> {
        let request = ListStoredRecordsRequest {
            kind: RecordKind::ReportCounts.into(),
            prefix: prefix.to_owned(),
            after,
        };
        let page = self.store.list_records(request).await?;
        Ok((page.records, page.next))
    }

    /// Deletes the bucket's counts once all its reports are settled.
    async fn send_bucket(&self, key: &CountsKey) -> Result<(), CallError> {
        let (mut records, mut after) = self.page(&key.bucket, String::new()).await?;
        while !after.is_empty() {
            let (more, next) = self.page(&key.bucket, after).await?;
            records.extend(more);
            after = next;
        }
        let Some(reports) = writers(key.kind, &records) else {
            tracing::warn!(bucket = key.bucket, "saved report counts cannot be read");
            return Ok(());
        };
        let mut sending = Vec::new();
        for (domain, write) in &reports {
            sending.push(self.settle(key, domain, write));
        }
        let sending = futures::stream::iter(sending).buffer_unordered(CONCURRENCY);
        if !sending.collect::<Vec<bool>>().await.contains(&false) {
            for record in records {
                let deletion = self
                    .store
                    .put_report_counts(record.key, bytes::Bytes::new());
                deletion.await?;
            }
        }
        Ok(())
    }
}

/// Each domain's report.
fn writers(kind: Kind, records: &[Record]) -> Option<Vec<(String, Writer)>> {
    let values = records.iter().map(|record| &record.value[..]);
    let mut all: Vec<(String, Writer)> = Vec::new();
    match kind {
        Kind::Dmarc => {
            for (domain, rows) in merge(values).ok()? {
                all.push((domain, Box::new(move |it| dmarc::write(it, &rows))));
            }
        }
        Kind::Tls => {
            for (domain, rows) in merge(values).ok()? {
                all.push((domain, Box::new(move |it| tls::write(it, &rows))));
            }
        }
    }
    Some(all)
}
