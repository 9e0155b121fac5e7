//! Counts DMARC results for the aggregate reports that the queue sends.

use postino_client::StoreClient;
use postino_clock::now_ms;
use postino_config::reports::ReportsConfig;
use postino_proto::routing::v1::{AuthResult, DmarcPolicy, VerifyResponse};
use postino_report::dmarc::{self, Policy, Row};
use postino_report::{Kind, Schedule, Tally, clean, is_report_subject};
use postino_telemetry::metric::Counter;
use postino_telemetry::{Registry, Role};
use postino_types::ReversePath;

use super::decision::Action;
use super::field::name;
use crate::checks::Message;

/// DKIM results in one row.
const MAX_SIGNATURES: usize = 4;

/// This process's counts.
pub(crate) struct DmarcCounts {
    tally: Tally<(Policy, Row)>,
    store: StoreClient,
    dropped: Counter,
}

impl DmarcCounts {
    pub(crate) fn new(config: &ReportsConfig, store: StoreClient, registry: &Registry) -> Self {
        let schedule = Schedule::new(config.interval.get());
        Self {
            tally: Tally::new(Kind::Dmarc, schedule, fastrand::u64(..)),
            store,
            dropped: registry.register(
                Role::Ingress,
                "report_rows_dropped",
                "Messages left out of DMARC reports because of the size limit",
                Counter::default(),
            ),
        }
    }

    pub(super) fn count(&self, message: Message<'_>, results: &VerifyResponse, action: &Action) {
        // A deferred message is counted when it comes again.
        if *action == Action::Defer {
            return;
        }
        for verification in &results.dmarc {
            let Some(found) = &verification.reporting else {
                continue;
            };
            let passed = verification.result() == AuthResult::Pass;
            // Two systems would report each other's reports forever.
            if passed && is_report_subject(message.header) {
                continue;
            }
            let (disposition, reason) = match action {
                _ if passed => ("none", ""),
                Action::Reject(_) => ("reject", ""),
                Action::Quarantine if found.sampled_out => ("quarantine", "sampled_out"),
                Action::Quarantine => ("quarantine", ""),
                _ if found.sampled_out => ("none", "sampled_out"),
                _ if verification.policy() == DmarcPolicy::None => ("none", ""),
                _ => ("none", "local_policy"),
            };
            let policy = Policy {
                adkim: found.adkim.clone(),
                aspf: found.aspf.clone(),
                p: found.p.clone(),
                sp: found.sp.clone(),
                pct: found.pct.to_string(),
            };
            let row = Row {
                header_from: verification.domain.clone(),
                disposition: disposition.to_owned(),
                dkim_aligned: found.dkim_aligned,
                spf_aligned: found.spf_aligned,
                reason: reason.to_owned(),
                ..unaligned(message, results)
            };
            if !self
                .tally
                .add(now_ms() / 1000, &found.domain, (policy, row))
            {
                self.dropped.inc();
            }
        }
    }

    /// Saves the counts periodically. Never returns.
    pub(crate) async fn keep_saving(&self) {
        loop {
            tokio::time::sleep(self.tally.schedule().tick()).await;
            self.save().await;
        }
    }

    pub(crate) async fn save(&self) {
        for mut unsaved in self.tally.unsaved(now_ms() / 1000) {
            let value = std::mem::take(&mut unsaved.value).into();
            match self
                .store
                .put_report_counts(unsaved.key.clone(), value)
                .await
            {
                Ok(()) => self.tally.saved(&unsaved),
                Err(error) => return tracing::warn!(%error, "DMARC counts cannot be saved"),
            }
        }
    }
}

/// The parts of a row that are the same for every author domain.
fn unaligned(message: Message<'_>, results: &VerifyResponse) -> Row {
    let client = &message.mail.client;
    let (envelope_from, checked) = match &message.mail.reverse_path {
        ReversePath::Address(address) => (address.domain().as_str(), address.domain().as_str()),
        ReversePath::Null => ("", client.helo.as_str()),
    };
    let result = |domain: &str, selector: &str, result| dmarc::AuthResult {
        domain: clean(domain),
        selector: clean(selector),
        result: name(result).to_owned(),
    };
    let signatures = results.dkim.iter().take(MAX_SIGNATURES);
    let signatures = signatures.map(|it| result(&it.domain, &it.selector, it.result()));
    Row {
        source_ip: client.address.ip().to_canonical().to_string(),
        envelope_from: envelope_from.to_owned(),
        dkim: signatures.collect(),
        spf: vec![result(checked, "", results.spf())],
        ..Row::default()
    }
}
