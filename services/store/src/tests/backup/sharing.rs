//! A restore needs no more disk space than the cluster had.

use postino_store_db::{Key, ShareId};

use super::*;

fn stored_once(node: &Node) -> Vec<Bytes> {
    let shared = KeyRange::prefix(Key::new().u32(u32::MAX));
    let rows = node.db().scan(Family::Bodies, shared);
    rows.map(|row| row.unwrap().value).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restored_store_keeps_a_shared_body_once() {
    let old = Node::leading(10_000).await;
    old.fill().await;
    let (id, share, body) = (letter(3), ShareId::random(), Bytes::from_static(b"shared"));
    for (shard, kind) in [(2, accept(&id)), (1, deliver(&id))] {
        let (shards, group) = (old.store.shards(), old.group(shard));
        let done = shards.propose_shared(&group, kind, Some(body.clone()), Some(share));
        done.await.unwrap();
    }
    assert_eq!(stored_once(&old), std::slice::from_ref(&body));
    let directory = backup(&old).await;

    let new = waiting(10_000).await;
    let members = [new.endpoint.clone()];
    restore(&channels(), directory.path(), &members, QUIET)
        .await
        .unwrap();
    new.leads().await;
    for shard in [1, 2] {
        assert!(new.rows(shard).values().any(|value| *value == body));
    }
    assert_eq!(stored_once(&new), [body]);
}
