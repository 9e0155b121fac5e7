//! Leases, quiet groups, and the cost of a commit in Raft messages.

use futures::future::join_all;
use openraft::async_runtime::watch::WatchReceiver;

use super::releasing::calm_settings;
use super::sandbox::{DEADLINE, Node, eventually, leader, proposal, three, three_with};
use crate::beat::lease_index;
use crate::{Group, ProposeError, ReadError};

fn messages(nodes: &[Node]) -> u64 {
    nodes.iter().map(|node| node.raft.messages_sent()).sum()
}

fn has_lease(group: &Group) -> bool {
    let now = group.raft().server_metrics().borrow_watched().clone();
    let members = now.membership_config.membership();
    group
        .lease()
        .holds(now.id, now.vote.leader_id.term, members)
}

/// Whether openraft has heard no quorum for so long that it would refuse a write.
fn is_quiet(group: &Group) -> bool {
    let acked = group.raft().metrics().borrow_watched().last_quorum_acked;
    acked.is_some_and(|at| openraft::Instant::elapsed(&*at) > group.settings().election_max)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_quiet_group_keeps_its_leader_reads_without_rounds_and_takes_a_write() {
    let (_volumes, nodes) = three(4).await;
    let first = leader(&nodes).await;
    let written = nodes[first].propose(proposal("one")).await;
    let group = nodes[first].group();
    eventually("the group is quiet", || {
        is_quiet(&group) && has_lease(&group)
    })
    .await;
    assert!(group.is_followed());
    assert_eq!(group.settled_lease_index(), Some(written.index));
    // Other replicas could commit and apply this entry first.
    group.tail().announce(written.index + 1);
    assert_eq!(group.settled_lease_index(), None);
    group.tail().announce(written.index);

    let before = messages(&nodes);
    for _ in 0..1000 {
        assert_eq!(group.leased_read_index().await, Ok(written.index));
    }
    // A round for each read would be 4,000.
    assert!(messages(&nodes) - before < 1000);

    let second = group.propose(proposal("two")).await.unwrap();
    assert_eq!(second.term, written.term);
    assert_eq!(group.leased_read_index().await, Ok(second.index));
    eventually("the followers apply it", || {
        nodes.iter().all(|node| node.applied() == ["one", "two"])
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_transfer_ends_the_lease_at_once() {
    let (_volumes, nodes) = three_with(1, calm_settings()).await;
    let first = leader(&nodes).await;
    let group = nodes[first].group();
    eventually("it has a lease", || has_lease(&group)).await;
    let term = group.leadership().borrow().term;
    let heir = &nodes[(first + 1) % 3];
    group.give_lead(heir.me().id, DEADLINE).await.unwrap();
    assert!(group.lease().is_revoked(term));
    assert_eq!(lease_index(group.raft(), group.lease()).await, None);
    assert_eq!(group.settled_lease_index(), None);
    let read = group.leased_read_index().await;
    assert!(matches!(read, Err(ReadError::NotLeader { .. })), "{read:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_without_followers_loses_its_lease() {
    let (_volumes, mut nodes) = three(1).await;
    let alone = nodes.remove(leader(&nodes).await);
    let group = alone.group();
    eventually("it has a lease", || has_lease(&group)).await;
    join_all(nodes.into_iter().map(Node::stop)).await;
    eventually("the lease ends", || !has_lease(&group)).await;
    assert_eq!(group.leased_read_index().await, Err(ReadError::NoQuorum));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_without_quorum_refuses_proposals_while_earlier_ones_wait() {
    let (_volumes, mut nodes) = three(1).await;
    let alone = nodes.remove(leader(&nodes).await);
    alone.propose(proposal("committed")).await;
    let group = alone.group();
    assert!(!group.is_cut_off());
    // The followers stay connected, and fall silent.
    for node in &nodes {
        node.group().end().await;
    }
    for _ in 0..=group.settings().entries_in_flight {
        let (group, large) = (group.clone(), "x".repeat(group.settings().entry_bytes));
        tokio::spawn(async move { group.propose(proposal(&large)).await });
    }
    eventually("the leader is cut off", || group.is_cut_off()).await;
    assert!(!group.is_disconnected());
    let outcome = tokio::time::timeout(DEADLINE, group.propose(proposal("late"))).await;
    assert_eq!(outcome, Ok(Err(ProposeError::NotLeader { leader: None })));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_refuses_proposals_as_soon_as_its_quorum_has_disconnected() {
    let (_volumes, mut nodes) = three_with(1, calm_settings()).await;
    let alone = nodes.remove(leader(&nodes).await);
    let group = alone.group();
    nodes.remove(0).stop().await;
    alone.propose(proposal("committed")).await;
    let last_index = group.status().last_index;
    nodes.remove(0).stop().await;
    eventually("the leader is disconnected", || group.is_disconnected()).await;
    let outcome = tokio::time::timeout(DEADLINE, group.propose(proposal("late"))).await;
    assert_eq!(outcome, Ok(Err(ProposeError::NotLeader { leader: None })));
    assert_eq!(group.status().last_index, last_index);
}

#[tokio::test(flavor = "multi_thread")]
async fn commit_indexes_travel_with_later_entries() {
    const COMMITS: u64 = 200;
    let (_volumes, nodes) = three_with(1, calm_settings()).await;
    let first = leader(&nodes).await;
    let before = messages(&nodes);
    for _ in 0..COMMITS {
        nodes[first].propose(proposal("one")).await;
    }
    // An append and a response for each follower. With commit indexes of their own it would be eight.
    let sent = messages(&nodes) - before;
    assert!(sent < COMMITS * 7, "{sent}");
}
