//! The faults of openraft that `network/guard.rs` covers, shown on real peers.

use std::sync::{Arc, Condvar, Mutex};
use std::time::Duration;

use futures::{StreamExt, stream};
use openraft::async_runtime::watch::WatchReceiver;
use openraft::network::{RPCOption, RaftNetworkFactory, RaftNetworkV2};
use openraft::raft::AppendEntriesRequest;
use openraft::{BasicNode, Snapshot};
use postino_store_db::Step;

use super::releasing::{calm_settings, write};
use super::sandbox::{DEADLINE, Node, SHARD, eventually, leader, three_with};
use crate::network::Factory;
use crate::retention::{Extent, Retention};
use crate::round::Rounds;
use crate::snapshot::{Meta, ShardSnapshot};
use crate::sync::SyncQueue;
use crate::types::{CommittedLeaderId, Config, LogId, Vote};

async fn client(from: &Node, to: &Node) -> <Factory as RaftNetworkFactory<Config>>::Network {
    let mut factory = Factory {
        network: from.raft.shared_network(),
        shard: SHARD,
        retention: Arc::new(Retention::new(Extent::default())),
        lease: Arc::clone(from.group().lease()),
        spares: Arc::default(),
        rounds: Arc::new(Rounds::new(SyncQueue::unattended())),
    };
    let peer = to.me();
    let address = BasicNode::new(peer.endpoint);
    factory.new_client(peer.id.get(), &address).await
}

fn vote(node: &Node) -> Vote {
    node.group().raft().metrics().borrow_watched().vote
}

#[tokio::test(flavor = "multi_thread")]
async fn a_commit_of_a_later_term_is_not_sent_with_an_old_vote() {
    let (_volumes, nodes) = three_with(1, calm_settings()).await;
    let first = leader(&nodes).await;
    let (leading, following) = (&nodes[first], &nodes[(first + 1) % 3]);
    let index = write(leading, 0, 1).await;
    let vote = vote(leading);
    let term = vote.leader_id.term;
    let request = |term| AppendEntriesRequest {
        vote,
        prev_log_id: None,
        leader_commit: Some(LogId::new(CommittedLeaderId::new(term), index)),
        entries: Vec::new(),
    };
    let mut client = client(leading, following).await;
    for (term, is_sent) in [(term, true), (term + 1, false)] {
        let single = client.append_entries(request(term), RPCOption::new(DEADLINE));
        assert_eq!(single.await.is_ok(), is_sent, "term {term}");
        let requests = stream::iter([request(term)]);
        let answers = client.stream_append(requests, RPCOption::new(DEADLINE));
        let answer = answers.await.unwrap().next().await.unwrap();
        assert_eq!(answer.is_ok(), is_sent, "term {term}");
    }
}

/// Holds a node's syncs back until it is dropped.
struct SlowDisk(Arc<(Mutex<bool>, Condvar)>);

impl SlowDisk {
    fn of(node: &Node) -> Self {
        let gate = Arc::new((Mutex::new(true), Condvar::new()));
        let watched = Arc::clone(&gate);
        node.db.watch(move |_, point| {
            if point.step == Step::Sync && !point.taken {
                let (held, changed) = &*watched;
                drop(changed.wait_while(held.lock().unwrap(), |held| *held));
            }
        });
        Self(gate)
    }
}

impl Drop for SlowDisk {
    fn drop(&mut self) {
        *self.0.0.lock().unwrap() = false;
        self.0.1.notify_all();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_covered_snapshot_is_acknowledged_only_after_the_log_is_synced() {
    let (_volumes, nodes) = three_with(1, calm_settings()).await;
    let first = leader(&nodes).await;
    let (leading, following) = (&nodes[first], &nodes[(first + 1) % 3]);
    let disk = SlowDisk::of(following);
    // The other two commit it; the follower hears of that before its own sync ends.
    let index = write(leading, 0, 1).await;
    let status = || following.group().status();
    eventually("the follower knows the commit", || {
        status().applicable_index >= index && leading.group().status().applied_index >= index
    })
    .await;

    let waiting = following.raft.waiting_writes();
    let snapshot = Snapshot {
        meta: Meta::default(),
        snapshot: ShardSnapshot::State(leading.db.clone()),
    };
    let (mut client, vote) = (client(leading, following).await, vote(leading));
    let sent = tokio::spawn(async move {
        let (never, option) = (std::future::pending(), RPCOption::new(Duration::ZERO));
        client.full_snapshot(vote, snapshot, never, option).await
    });
    eventually("the snapshot has arrived", || {
        sent.is_finished() || following.raft.waiting_writes() > waiting
    })
    .await;
    assert!(!sent.is_finished(), "acknowledged before the sync");
    drop(disk);
    assert_eq!(sent.await.unwrap().unwrap().vote, vote);
}
