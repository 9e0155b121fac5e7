//! The calls to the store.

use std::time::Duration;

use bytes::Bytes;
use futures::FutureExt;
use futures::future::BoxFuture;
use postino_client::{CallError, StoreClient};
use postino_proto::store::v1::{
    ListSamplesRequest, PutRecordRequest, PutRecordResponse, Record, RecordKind, SamplePage,
};
use postino_proto::{FEATURE_LEVEL, spam};

/// The first and the longest pause between two looks at the feature level.
const UPGRADE_POLL: [Duration; 2] = [Duration::from_millis(250), Duration::from_secs(5)];

pub(crate) type Answer<'a, T> = BoxFuture<'a, Result<T, CallError>>;

/// The samples, and the records of the kind SPAM.
pub(crate) trait Store: Send + Sync {
    /// A page of the samples after a sequence number.
    fn samples(&self, after: u64) -> Answer<'_, SamplePage>;

    fn get(&self, key: String) -> Answer<'_, Option<Record>>;

    /// An empty value deletes the record. Version 0 stands for no record.
    fn put(
        &self,
        key: String,
        value: Bytes,
        if_version: Option<u64>,
    ) -> Answer<'_, PutRecordResponse>;
}

impl Store for StoreClient {
    fn samples(&self, after: u64) -> Answer<'_, SamplePage> {
        let request = ListSamplesRequest {
            after,
            summary_only: false,
        };
        self.list_samples(request).boxed()
    }

    fn get(&self, key: String) -> Answer<'_, Option<Record>> {
        async move { self.record(RecordKind::Spam, &key).await }.boxed()
    }

    fn put(
        &self,
        key: String,
        value: Bytes,
        if_version: Option<u64>,
    ) -> Answer<'_, PutRecordResponse> {
        let request = PutRecordRequest {
            kind: RecordKind::Spam.into(),
            key,
            value,
            if_version,
            ttl_ms: 0,
        };
        self.put_record(request).boxed()
    }
}

/// Waits until the cluster has the filter's feature level. Older stores refuse the filter's calls, and
/// would log each refusal.
pub(crate) async fn upgraded(store: &StoreClient) {
    let [mut pause, longest] = UPGRADE_POLL;
    loop {
        let found = store.record(RecordKind::Cluster, FEATURE_LEVEL).await;
        if found.is_ok_and(|record| spam::has_level(record.as_ref())) {
            return;
        }
        tokio::time::sleep(pause).await;
        pause = longest.min(pause * 5 / 4);
    }
}
