//! Activates pending keys once DNS has their records. Every queue process does this; compare-and-set
//! lets one of them win.

use std::time::Duration;

use bytes::Bytes;
use futures::StreamExt as _;
use postino_client::{CallError, RoutingClient, StoreClient};
use postino_clock::now_ms;
use postino_net::Shutdown;
use postino_proto::DKIM_PENDING;
use postino_proto::routing::v1::LookUpSelectorRequest;
use postino_proto::store::v1::{
    DkimKeyState, DkimKeys, ListStoredRecordsRequest, PutRecordRequest, Record, RecordKind,
};
use postino_telemetry::{Role, role};
use prost::Message as _;

/// The pause between two rounds.
const INTERVAL: Duration = Duration::from_secs(5);
/// Domains that are checked at once.
const CONCURRENCY: usize = 8;

/// Completes DKIM key rotations until `shutdown` begins.
#[postino_boxed::boxed]
pub async fn rotate_dkim_keys(store: StoreClient, routing: RoutingClient, shutdown: Shutdown) {
    let rotation = Rotation { store, routing };
    let rounds = async {
        loop {
            tokio::time::sleep(INTERVAL).await;
            if let Err(error) = rotation.round().await {
                tracing::debug!(%error, "pending DKIM keys cannot be listed");
            }
        }
    };
    tokio::select! {
        _ = role(Role::Queue, rounds) => {}
        () = shutdown.begun() => {}
    }
}

struct Rotation {
    store: StoreClient,
    routing: RoutingClient,
}

impl Rotation {
    async fn round(&self) -> Result<(), CallError> {
        let mut after = String::new();
        loop {
            let request = ListStoredRecordsRequest {
                kind: RecordKind::Dkim.into(),
                prefix: DKIM_PENDING.to_owned(),
                after,
            };
            let page = self.store.list_records(request).await?;
            let marks = futures::stream::iter(page.records);
            let checks = marks.for_each_concurrent(CONCURRENCY, |mark| async move {
                if let Err(error) = self.check(&mark).await {
                    tracing::debug!(key = mark.key, %error, "a pending DKIM key cannot be checked");
                }
            });
            checks.await;
            if page.next.is_empty() {
                return Ok(());
            }
            after = page.next;
        }
    }

    /// Activates the published keys of the domain that `mark` names.
    async fn check(&self, mark: &Record) -> Result<(), CallError> {
        let domain = mark.key.trim_start_matches(DKIM_PENDING);
        let record = self.store.record(RecordKind::Dkim, domain).await?;
        let record = record.unwrap_or_default();
        let Ok(mut all) = DkimKeys::decode(record.value.clone()) else {
            // Signing reports it.
            return Ok(());
        };
        let mut pending = all.keys.clone();
        pending.retain(|key| key.state() == DkimKeyState::Pending);
        if pending.is_empty() {
            return self.replace(mark, Bytes::new()).await.map(drop);
        }
        for key in pending {
            let request = LookUpSelectorRequest {
                domain: domain.to_owned(),
                selector: key.selector.clone(),
            };
            let found = self.routing.look_up_selector(request).await?;
            if postino_dkim::publishes(&found.records, &key.record) {
                all.activate(&key.selector, now_ms());
                if self.replace(&record, all.encode_to_vec().into()).await? {
                    tracing::info!(domain, selector = key.selector, "DKIM key activated");
                }
                // The record has a new version: another pending key waits for the next round.
                break;
            }
        }
        Ok(())
    }

    /// Writes a record unless it has changed since it was read.
    async fn replace(&self, old: &Record, value: Bytes) -> Result<bool, CallError> {
        let request = PutRecordRequest {
            kind: RecordKind::Dkim.into(),
            key: old.key.clone(),
            value,
            if_version: Some(old.version),
            ttl_ms: 0,
        };
        Ok(self.store.put_record(request).await?.written)
    }
}
