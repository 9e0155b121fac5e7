//! Replicas that the log no longer reaches: they heal by a snapshot, while the others go on.

use std::sync::atomic::Ordering;
use std::time::Duration;

use postino_store_db::{Family, KeyRange, Read};
use postino_store_state::checksum::rows as checksum;
use postino_types::NodeId;

use super::sandbox::{Node, SHARD, Volume, enlist, eventually, leader, settings, three_with};
use crate::{Proposal, RaftSettings};

/// A log that is purged soon, and a leader that stays although all other tests run beside.
fn short_log() -> RaftSettings {
    RaftSettings {
        log_entries: 16,
        election_min: Duration::from_secs(1),
        election_max: Duration::from_secs(2),
        ..settings()
    }
}

/// Proposes letters `from` to `to`, one entry each. Returns the index of the last.
async fn write(node: &Node, from: u32, to: u32) -> u64 {
    let mut last = 0;
    for number in from..to {
        let letter = Proposal::new(format!("letter {number}")).with_body(vec![b'b'; 2000]);
        last = node.propose(letter).await.index;
    }
    last
}

fn purged(node: &Node) -> u64 {
    node.group().status().purged_index
}

fn applied(node: &Node) -> u64 {
    node.group().status().applied_index
}

/// Keys and values of the bodies, without the space.
fn bodies(node: &Node) -> Vec<(Vec<u8>, Vec<u8>)> {
    let space = node.db.space(SHARD).unwrap();
    let rows = node.db.scan(Family::Bodies, KeyRange::prefix(space.key()));
    rows.map(|row| {
        let row = row.unwrap();
        (row.key[8..].to_vec(), row.value.to_vec())
    })
    .collect()
}

/// Waits until a node has applied what the leader has, up to `last`, and compares all that they
/// hold.
async fn caught_up(node: &Node, leading: &Node, last: u64) {
    eventually("the node has caught up", || applied(node) >= last).await;
    assert_eq!(
        checksum(&node.db, SHARD).unwrap(),
        checksum(&leading.db, SHARD).unwrap()
    );
    assert_eq!(bodies(node), bodies(leading));
}

fn generation(node: &Node) -> u32 {
    node.db.space(SHARD).unwrap().generation()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_that_was_away_past_the_purge_heals_by_a_snapshot() {
    let (mut volumes, mut nodes) = three_with(1, short_log()).await;
    let first = leader(&nodes).await;
    write(&nodes[first], 0, 10).await;
    let away = (first + 1) % 3;
    let (volume, lost) = (volumes.remove(away), nodes.remove(away));
    let last = lost.group().status().last_index;
    lost.stop().await;
    let first = leader(&nodes).await;
    write(&nodes[first], 10, 200).await;
    eventually("the log is purged past the one that is away", || {
        nodes.iter().all(|node| purged(node) > last)
    })
    .await;
    // Not for nothing is the log kept: the bodies of what is purged stay.
    assert_eq!(bodies(&nodes[first]).len(), 200);

    let back = volume.start().await;
    let mut last = write(&nodes[first], 200, 210).await;
    caught_up(&back, &nodes[first], last).await;
    assert_eq!(back.applied().len(), 210);
    assert_eq!(generation(&back), 2);
    // It follows the log from there on, and its own log is purged as the others' are. In steps: whoever is
    // slow for a moment could be left behind again.
    for from in (210..300).step_by(30) {
        last = write(&nodes[first], from, from + 30).await;
        caught_up(&back, &nodes[first], last).await;
    }
    assert_eq!(generation(&back), 2);
    eventually("its log is purged", || purged(&back) > 240).await;

    // It can restart, and lead.
    back.stop().await;
    let back = volume.start().await;
    caught_up(&back, &nodes[first], last).await;
    let gone = nodes.remove(first);
    gone.stop().await;
    nodes.push(back);
    let first = leader(&nodes).await;
    write(&nodes[first], 300, 310).await;
    assert_eq!(nodes[first].applied().len(), 310);
    for node in nodes {
        node.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_with_an_empty_disk_joins_by_a_snapshot_under_a_new_id() {
    let (volumes, nodes) = three_with(1, short_log()).await;
    let first = leader(&nodes).await;
    let last = write(&nodes[first], 0, 100).await;
    eventually("the log is purged", || purged(&nodes[first]) > 0).await;
    let mut empty = Volume::new(volumes[0].identity.cluster, 4, 1);
    empty.settings = short_log();
    let new = empty.start().await;
    let group = nodes[first].group();
    enlist(&group, &new).await;
    caught_up(&new, &nodes[first], last).await;
    assert_eq!(new.applied().len(), 100);
    let voters = group.status().voters;
    assert!(voters.iter().any(|voter| voter.id == NodeId::new(4)));
    for node in nodes.into_iter().chain([new]) {
        node.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_that_applies_nothing_takes_only_so_much() {
    let small = RaftSettings {
        unapplied_bytes: 10_000,
        // So few that they are measured one by one.
        log_entries: 48,
        ..settings()
    };
    let (_volumes, nodes) = three_with(1, small).await;
    let first = leader(&nodes).await;
    let slow = &nodes[(first + 1) % 3];
    slow.paused.store(true, Ordering::Relaxed);
    let write = async || {
        let mut last = 0;
        for _ in 0..20 {
            let letter = Proposal::new(vec![b'l'; 1000]);
            last = nodes[first].propose(letter).await.index;
        }
        last
    };
    write().await;
    eventually("it takes no more", || slow.group().is_glutted()).await;
    // The others go on without it.
    let last = write().await;
    assert!(slow.group().status().last_index < last);
    slow.paused.store(false, Ordering::Relaxed);
    caught_up(slow, &nodes[first], last).await;
    for node in nodes {
        node.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn who_has_heard_of_no_leader_is_behind_by_whatever_that_may_be() {
    let (volumes, nodes) = three_with(1, settings()).await;
    let first = leader(&nodes).await;
    write(&nodes[first], 0, 10).await;
    let caught_up = |nodes: &[Node]| nodes.iter().all(|node| !node.group().is_behind(0));
    eventually("all have caught up", || caught_up(&nodes)).await;
    for node in nodes {
        node.stop().await;
    }
    let alone = volumes[0].start().await;
    eventually("it knows that it votes", || {
        alone.group().is_behind(u64::MAX)
    })
    .await;
    let other = volumes[1].start().await;
    // Both have come back elsewhere, and nobody is left who knows where.
    let me = alone.me();
    other.group().addresses().announce(me.id, &me.endpoint);
    let two = [alone, other];
    eventually("both have caught up", || caught_up(&two)).await;
    let is_level = || two[0].group().status().lag() == Some(0);
    eventually("it says so", is_level).await;
    for node in two {
        node.stop().await;
    }
}
