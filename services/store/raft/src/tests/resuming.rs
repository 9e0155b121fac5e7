//! A snapshot over connections that break.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use postino_store_state::checksum::rows as checksum;
use tokio::io::{AsyncReadExt, copy};
use tokio::net::{TcpListener, TcpStream};

use super::sandbox::{SHARD, Volume, eventually, leader, settings, three_with};
use crate::{Proposal, RaftSettings};

/// Bytes after which the proxy ends a connection.
const LIMIT: u64 = 2 << 20;

/// Forwards connections, and counts those that it ends.
async fn proxy(listener: TcpListener, to: SocketAddr, cuts: Arc<AtomicU64>) {
    while let Ok((mut client, _)) = listener.accept().await {
        let mut server = TcpStream::connect(to).await.unwrap();
        let cuts = Arc::clone(&cuts);
        tokio::spawn(async move {
            let (from_client, mut to_client) = client.split();
            let (mut from_server, mut to_server) = server.split();
            let mut from_client = from_client.take(LIMIT);
            tokio::select! {
                sent = copy(&mut from_client, &mut to_server) => {
                    cuts.fetch_add(u64::from(sent.ok() == Some(LIMIT)), Ordering::Relaxed);
                }
                _ = copy(&mut from_server, &mut to_client) => {}
            }
        });
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_snapshot_arrives_although_no_connection_carries_a_quarter_of_it() {
    let settings = RaftSettings {
        log_entries: 16,
        election_min: Duration::from_secs(2),
        election_max: Duration::from_secs(4),
        snapshot_rate: 8 << 20,
        ..settings()
    };
    let (volumes, nodes) = three_with(1, settings.clone()).await;
    let leading = &nodes[leader(&nodes).await];
    let mut last = 0;
    for number in 0..150_u8 {
        let letter = Proposal::new(format!("letter {number}")).with_body(vec![number; 60_000]);
        last = leading.propose(letter).await.index;
    }
    let group = leading.group();
    eventually("the log is purged", || group.status().purged_index > 100).await;

    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let mut empty = Volume::new(volumes[0].identity.cluster, 4, 1);
    empty.settings = settings;
    let new = empty.start_behind(listener.local_addr().ok()).await;
    let cuts = Arc::new(AtomicU64::new(0));
    let proxy = tokio::spawn(proxy(listener, new.address, Arc::clone(&cuts)));
    group
        .enlist(new.me(), Duration::from_secs(90))
        .await
        .unwrap();
    eventually("it has caught up", || {
        new.group().status().applied_index >= last
    })
    .await;

    assert_eq!(new.applied().len(), 150);
    let [there, here] = [&new, leading].map(|node| checksum(&node.db, SHARD).unwrap());
    assert_eq!(there, here);
    assert!(cuts.load(Ordering::Relaxed) >= 4, "{cuts:?}");
    proxy.abort();
    for node in nodes.into_iter().chain([new]) {
        node.stop().await;
    }
}
