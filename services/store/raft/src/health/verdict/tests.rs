use postino_proto::raft::v1::vitals::{Complaint, Stall};

use super::*;

/// Three healthy pods, changed by `change`. The array starts at node 1.
fn verdicts(change: impl FnOnce(&mut [Sighting; 3])) -> Vec<Verdict> {
    let mut nodes = [1, 2, 3].map(|id| Sighting {
        vitals: Vitals {
            host: format!("store-{id}"),
            directory: "data".to_owned(),
            ..Vitals::default()
        },
        endpoint: format!("https://10.0.0.{id}:7000"),
        silent: Some(Duration::ZERO),
    });
    change(&mut nodes);
    judge(&(1..).zip(nodes).collect()).into_values().collect()
}

/// The nodes that are not up.
fn sick(change: impl FnOnce(&mut [Sighting; 3])) -> Vec<String> {
    let sick = verdicts(change).into_iter();
    let sick = sick.filter(|it| it.health != NodeHealth::Up);
    sick.map(|it| format!("{} {}: {}", it.name, label(it.health), it.cause))
        .collect()
}

#[test]
fn a_fault_of_the_disk_is_named() {
    assert!(sick(|nodes| nodes[0].vitals.pending_sync_ms = 4999).is_empty());
    assert_eq!(
        sick(|nodes| nodes[0].vitals.pending_sync_ms = 7200),
        ["store-1 hung_disk: a disk sync has been pending for 7 s"]
    );
    assert_eq!(
        sick(|nodes| nodes[1].vitals.slow_sync_ms = 1500),
        ["store-2 slow_disk: disk syncs take 1.5 s"]
    );
    assert_eq!(
        sick(|nodes| nodes[2].vitals.read_error = "EIO\n\u{1b}".to_owned()),
        ["store-3 read_errors: disk reads fail: EIO  "]
    );
    let old = sick(|nodes| {
        nodes[2].vitals.old_volume = true;
        nodes[2].vitals.awaited = vec![1];
    });
    assert_eq!(
        old,
        ["store-3 old_volume: it has started on an old copy of its volume, and waits for store-1"]
    );
}

#[test]
fn a_blocked_port_is_the_fault_of_its_node_alone() {
    let block = |nodes: &mut [Sighting; 3]| {
        nodes[1].vitals.unreachable = vec![1];
        nodes[2].vitals.unreachable = vec![1];
    };
    assert_eq!(
        sick(block),
        ["store-1 unreachable: store-2 and store-3 cannot reach store-1"]
    );
    assert_eq!(
        sick(|nodes| nodes[0].vitals.unreachable = vec![2, 3]),
        ["store-1 unreachable: store-1 cannot reach store-2 and store-3"]
    );
    let killed = sick(|nodes| {
        block(nodes);
        nodes[0].silent = Some(QUIET);
    });
    assert_eq!(killed, ["store-1 down: it does not answer"]);
}

#[test]
fn a_broken_link_names_both_ends() {
    let cut = sick(|nodes| {
        nodes[0].vitals.unreachable = vec![2];
        nodes[1].vitals.unreachable = vec![1];
        // Only its relayed report arrives.
        nodes[1].silent = Some(QUIET);
    });
    let expected = [
        "store-1 link_down: store-1 and store-2 cannot reach each other",
        "store-2 link_down: store-2 and store-1 cannot reach each other",
    ];
    assert_eq!(cut, expected);
}

#[test]
fn two_nodes_that_die_together_are_both_down() {
    let dead = sick(|nodes| {
        nodes[0].vitals.unreachable = vec![2, 3];
        nodes[1].silent = Some(QUIET);
        nodes[2].silent = Some(QUIET);
    });
    let down = |id| format!("store-{id} down: it does not answer");
    assert_eq!(dead, [down(2), down(3)]);
}

#[test]
fn only_a_healthy_leader_can_blame_its_follower() {
    let stall = |nodes: &mut [Sighting; 3]| {
        nodes[0].vitals.stalls = [4, 9].map(|shard| Stall { node: 2, shard }).into();
    };
    assert_eq!(
        sick(stall),
        ["store-2 stalled: its replicas of shard 4 and 1 more make no progress"]
    );
    let own_fault = sick(|nodes| {
        stall(nodes);
        nodes[0].vitals.read_error = "EIO".to_owned();
    });
    assert_eq!(own_fault, ["store-1 read_errors: disk reads fail: EIO"]);
}

#[test]
fn clients_that_cannot_reach_a_node_are_named_once() {
    let cut = sick(|nodes| {
        for witness in &mut nodes[1..] {
            let reporter = "ingress on edge".to_owned();
            witness.vitals.complaints = vec![Complaint { node: 1, reporter }];
        }
    });
    assert_eq!(
        cut,
        ["store-1 clients_cut_off: ingress on edge cannot reach store-1"]
    );
}

#[test]
fn nodes_on_one_host_are_told_apart() {
    let named = verdicts(|nodes| {
        for node in &mut *nodes {
            node.vitals.host = "laptop".to_owned();
        }
        nodes[0].vitals.directory = "first".to_owned();
    });
    let names: Vec<_> = named.iter().map(|it| it.name.as_str()).collect();
    assert_eq!(names, ["first", "10.0.0.2:7000", "10.0.0.3:7000"]);
    let older = verdicts(|nodes| nodes[0].vitals = Vitals::default());
    assert_eq!(older[0].name, "10.0.0.1:7000");
    assert_eq!(older[0].health, NodeHealth::Up);
}
