//! What the listener serves, and the shared record from which `postino domain dns` learns it.

use std::time::Duration;

use postino_client::{CallError, StoreClient};
use postino_proto::WEB_SITE;
use postino_proto::admin::v1::WebSite;
use postino_proto::store::v1::{PutRecordRequest, RecordKind};
use postino_types::Domain;
use prost::Message as _;

use crate::WebConfig;
use crate::mta_sts::Policy;

/// The ports that mail clients are told (RFC 8314 section 7).
pub(crate) const IMAPS: u16 = 993;
pub(crate) const POP3S: u16 = 995;
pub(crate) const SUBMISSIONS: u16 = 465;
pub(crate) const SUBMISSION: u16 = 587;
pub(crate) const HTTPS: u16 = 443;

/// How long the record outlives the last listener.
const TTL_MS: u64 = 3_600_000;
/// How often the record is compared with this process's settings.
const REFRESH: Duration = Duration::from_secs(60);
/// The first delay after a failure.
const RETRY: Duration = Duration::from_millis(250);

/// The policy and the hosts, which are the same for all hosted domains.
#[derive(Debug, Clone)]
pub struct Site {
    pub(crate) policy: Policy,
    pub(crate) imap: String,
    pub(crate) pop3: String,
    pub(crate) submission: String,
    /// Unset if the listener serves no calendars and contacts.
    pub(crate) dav: Option<String>,
    web: Option<String>,
}

impl Site {
    /// The site of a server with this hostname.
    pub fn new(config: &WebConfig, hostname: &Domain) -> Self {
        let lower = |name: &Option<String>| name.as_deref().map(str::to_ascii_lowercase);
        let host = |name| lower(name).unwrap_or_else(|| hostname.to_string());
        Self {
            policy: Policy::new(&config.mta_sts, hostname.as_str()),
            imap: host(&config.imap_hostname),
            pop3: host(&config.pop3_hostname),
            submission: host(&config.submission_hostname),
            dav: config.mail.then(|| host(&config.hostname)),
            web: lower(&config.hostname),
        }
    }

    /// Writes the record, unless it is current.
    #[postino_boxed::boxed]
    pub async fn publish(&self, store: &StoreClient) -> Result<(), CallError> {
        let site = WebSite {
            hostname: self.web.clone().unwrap_or_default(),
            policy_id: self.policy.id(),
            mx: self.policy.mx.clone(),
        };
        let value = site.encode_to_vec();
        let found = store.record(RecordKind::Web, WEB_SITE).await?;
        let soon = postino_clock::now_ms() + TTL_MS / 2;
        if found.is_some_and(|found| found.value == value && found.expires_ms > soon) {
            return Ok(());
        }
        let request = PutRecordRequest {
            kind: RecordKind::Web.into(),
            key: WEB_SITE.to_owned(),
            value: value.into(),
            if_version: None,
            ttl_ms: TTL_MS,
        };
        store.put_record(request).await.map(drop)
    }

    /// Never returns. While processes with different settings run, they overwrite each other; once
    /// the rollout ends or is undone, the record describes those that remain.
    pub(crate) async fn keep_published(&self, store: &StoreClient) {
        let mut retry = RETRY;
        loop {
            let delay = match self.publish(store).await {
                Ok(()) => REFRESH,
                // Expected before `cluster init` and during an upgrade.
                Err(error) => {
                    tracing::debug!(%error, "the MTA-STS policy id was not stored");
                    retry = REFRESH.min(retry * 2);
                    retry
                }
            };
            tokio::time::sleep(delay).await;
        }
    }
}
