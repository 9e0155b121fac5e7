//! Body reads on a whole store.

use std::time::Duration;

use postino_proto::{Fault, FaultKind};
use postino_store_request::body::read_part;
use postino_store_state::model::email::BodyPart;
use postino_types::ShardId;
use tonic::Code;

use crate::Store;

/// Who read a message while its replica moved away was told that somebody had expunged it.
#[tokio::test(flavor = "multi_thread")]
async fn a_replica_that_has_begun_anew_does_not_say_that_a_message_was_removed() {
    let directory = tempfile::tempdir().unwrap();
    let store = Store::alone_with_a_shard(directory.path()).await;
    let (shards, shard) = (store.shards(), ShardId::new(1));
    let group = shards.group(shard).unwrap();
    let index = group.read_index().await.unwrap();
    let part = BodyPart {
        index,
        number: 0,
        offset: 0,
        length: 4,
    };
    let read = || read_part(shards, shard, part);
    assert_eq!(read().await.unwrap_err().code(), Code::NotFound);

    let db = shards.db();
    let empty = db.new_generation(shard).unwrap();
    empty.flip(db.batch()).unwrap();
    let refused = Fault::of(&read().await.unwrap_err()).unwrap();
    assert_eq!(refused.kind, FaultKind::NotLeader);
    store.shutdown(Duration::from_millis(100)).await;
}
