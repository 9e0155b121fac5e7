//! Shared records on a whole store.

use postino_proto::store::v1::{ListStoredRecordsRequest, PutRecordRequest, RecordKind};
use postino_store_request::records::{SharedRecords, VALUE_LIMIT};

use crate::Store;

#[tokio::test(flavor = "multi_thread")]
async fn a_new_cluster_knows_its_first_level_and_pages_through_records() {
    let directory = tempfile::tempdir().unwrap();
    let store = Store::alone_with_a_shard(directory.path()).await;
    let records = SharedRecords(store.shards().clone());
    let created = records.get(RecordKind::Cluster, postino_proto::CREATED_AT_LEVEL.into());
    let highest = crate::Levels::of_this_process().highest;
    assert_eq!(created.await.unwrap().unwrap().value, highest.to_string());

    let put = |key: &str, size| PutRecordRequest {
        kind: RecordKind::MtaSts.into(),
        key: key.into(),
        value: vec![b'v'; size].into(),
        ..PutRecordRequest::default()
    };
    assert!(records.put(put("", 1)).await.is_err());
    assert!(records.put(put("a", VALUE_LIMIT + 1)).await.is_err());
    let keys = ["b", "b1", "b2", "b3", "b4"];
    for key in keys.into_iter().chain(["a", "c"]) {
        records.put(put(key, VALUE_LIMIT)).await.unwrap();
    }
    let list = |after: &str| {
        records.list(ListStoredRecordsRequest {
            kind: RecordKind::MtaSts.into(),
            prefix: "b".into(),
            after: after.into(),
        })
    };
    let first = list("").await.unwrap();
    let second = list(&first.next).await.unwrap();
    assert_eq!((first.next.as_str(), second.next.as_str()), ("b3", ""));
    let listed = first.records.iter().chain(&second.records);
    assert!(listed.map(|record| record.key.as_str()).eq(keys));
    store.shutdown(std::time::Duration::from_millis(100)).await;
}
