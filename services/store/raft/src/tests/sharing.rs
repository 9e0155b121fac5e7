//! Shared bodies on three nodes: each stores one once, however it arrives.

use std::time::Duration;

use bytes::Bytes;
use postino_store_db::{Bodies, BodyId, Db, Family, Key, KeyRange, Read, ShareId};
use postino_store_state::checksum::rows as checksum;
use tokio::time::{Instant, sleep};

use super::releasing::{calm_settings, write};
use super::sandbox::{DEADLINE, Node, SHARD, eventually, leader, proposal, three_with};
use crate::{ProposeError, RaftSettings};

/// The shared bodies that a node stores.
pub(super) fn stored_once(db: &Db) -> Vec<Bytes> {
    let rows = db.scan(Family::Bodies, KeyRange::prefix(Key::new().u32(u32::MAX)));
    rows.map(|row| row.unwrap().value).collect()
}

/// Returns the index of the entry.
async fn share(node: &Node, id: ShareId, body: &Bytes) -> u64 {
    let (group, deadline) = (node.group(), Instant::now() + DEADLINE);
    loop {
        let copy = proposal("copy").with_body(body.clone());
        match group.propose_shared(copy, Some(id)).await {
            Err(ProposeError::NotLeader { .. }) if Instant::now() < deadline => {
                sleep(Duration::from_millis(20)).await;
            }
            outcome => return outcome.unwrap().index,
        }
    }
}

async fn applied(node: &Node, index: u64) {
    let has_applied = || node.group().status().applied_index >= index;
    eventually("the node has caught up", has_applied).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_that_has_dropped_a_body_gets_it_again() {
    let (_volumes, nodes) = three_with(1, calm_settings()).await;
    let first = leader(&nodes).await;
    let (id, body) = (ShareId::random(), Bytes::from(vec![b's'; 20_000]));
    let index = share(&nodes[first], id, &body).await;
    for node in &nodes {
        applied(node, index).await;
        let mut batch = node.db.batch();
        Bodies::of(node.db.space(SHARD).unwrap()).delete(&mut batch, BodyId::new(index, 0));
        node.db.write(batch).unwrap();
        eventually("the body has left memory", || node.db.recent(id).is_none()).await;
        assert!(stored_once(&node.db).is_empty());
    }
    // The leader remembers having sent it, so it first sends only the id.
    let index = share(&nodes[first], id, &body).await;
    for node in &nodes {
        applied(node, index).await;
        assert_eq!(stored_once(&node.db), std::slice::from_ref(&body));
    }
    for node in nodes {
        node.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_snapshot_keeps_bodies_shared() {
    let settings = RaftSettings {
        log_entries: 16,
        ..calm_settings()
    };
    let (mut volumes, mut nodes) = three_with(1, settings).await;
    let away = (leader(&nodes).await + 1) % 3;
    let volume = volumes.remove(away);
    nodes.remove(away).stop().await;
    let leading = &nodes[leader(&nodes).await];
    let (id, body) = (ShareId::random(), Bytes::from(vec![b's'; 20_000]));
    let mut copies = Vec::new();
    for _ in 0..5 {
        copies.push(share(leading, id, &body).await);
    }
    let last = write(leading, 0, 100).await;
    let is_purged = || leading.group().status().purged_index > copies[4];
    eventually("the log is purged past the copies", is_purged).await;

    let back = volume.start().await;
    applied(&back, last).await;
    let (view, space) = back.db.view(SHARD).unwrap();
    assert_eq!(space.generation(), 2);
    for index in copies {
        let (bodies, copy) = (Bodies::of(space), BodyId::new(index, 0));
        assert_eq!(bodies.get(&view, copy).unwrap().as_ref(), Some(&body));
        assert_eq!(bodies.share_id(&view, copy, 20_000).unwrap(), Some(id));
    }
    drop(view);
    assert_eq!(stored_once(&back.db), [body]);
    assert_eq!(
        checksum(&back.db, SHARD).unwrap(),
        checksum(&leading.db, SHARD).unwrap()
    );
    nodes.push(back);
    for node in nodes {
        node.stop().await;
    }
}
