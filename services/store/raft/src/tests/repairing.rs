//! Replicas that have lost something get it again from the others, and do not vote before.

use std::sync::atomic::{AtomicU32, Ordering};

use openraft::raft::VoteRequest;
use postino_proto::raft::v1::message::Kind;
use postino_store_db::{Db, DbSettings, Family, KeyRange, Read, Room};
use postino_store_state::checksum::rows as checksum;

use super::releasing::{calm_settings, write};
use super::sandbox::{DEADLINE, Node, SHARD, Volume, eventually, leader, three_with};
use crate::network::{self, message};
use crate::release::{Place, removed_at};
use crate::types::Vote;
use crate::{MembershipError, RaftSettings, rows};

/// Three nodes of which two are told: the one that leads, and one that follows and has everything.
async fn leading_and_following(settings: RaftSettings) -> (Vec<Volume>, Vec<Node>, usize, usize) {
    let (volumes, nodes) = three_with(1, settings).await;
    let first = leader(&nodes).await;
    let other = (first + 1) % 3;
    let last = write(&nodes[first], 0, 20).await;
    let status = || nodes[other].group().status();
    eventually("it has everything", || status().applied_index >= last).await;
    (volumes, nodes, first, other)
}

/// Makes the last entry of the shard's log one that cannot be read.
fn spoil_log(db: &Db) {
    let log = KeyRange::prefix(db.space(SHARD).unwrap().key());
    let last = db.first(Family::Log, log.reverse()).unwrap().unwrap();
    let mut batch = db.batch();
    batch.put(Family::Log, last.key, b"\x01\xff");
    db.write(batch).unwrap();
}

/// Has a replica begin anew, and waits until it has all that its leader has.
async fn repair(leading: &Node, damaged: &Node) {
    let me = damaged.me().id;
    let before = leading.group().status().last_index;
    let begun = async {
        loop {
            let ask = || async { leading.group().begin_anew(me).await.ok() };
            if damaged.raft.begin_anew(SHARD, ask).await.unwrap() {
                break;
            }
        }
    };
    // Not at once where the disks are slow.
    tokio::time::timeout(DEADLINE, begun).await.unwrap();
    let place = removed_at(&damaged.db, SHARD).unwrap();
    assert!(place.index >= before, "{place:?} and {before}");
    let last = write(leading, 100, 110).await;
    let status = || damaged.group().status();
    eventually("it is whole", || status().applied_index >= last).await;
    assert_eq!(status().halted, None);
    assert!(!damaged.group().is_mute());
    assert_eq!(
        checksum(&damaged.db, SHARD).unwrap(),
        checksum(&leading.db, SHARD).unwrap()
    );
}

/// What a replica is asked by somebody who wants to lead and has nothing.
fn candidacy() -> [Kind; 2] {
    let request = message::vote_request_out(&VoteRequest {
        vote: Vote::new(1_000, 2),
        last_log_id: None,
        leadership_transfer_from: None,
    });
    [Kind::Vote(request), Kind::PreVote(request)]
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replica_that_meets_a_row_it_cannot_read_gets_its_rows_again() {
    let (_volumes, mut nodes, first, other) = leading_and_following(calm_settings()).await;
    let damaged = &nodes[other];
    let mut batch = damaged.db.batch();
    let applied = rows::applied_key(damaged.db.space(SHARD).unwrap());
    batch.put(Family::Raft, applied, b"\x01\xff");
    damaged.db.write(batch).unwrap();
    write(&nodes[first], 20, 30).await;
    eventually("it has halted", || damaged.group().wants_rows()).await;
    for request in candidacy() {
        let answered = network::answer(Some(damaged.group()), Room::Ample, request).await;
        assert!(matches!(answered, Kind::Refused(_)), "{answered:?}");
    }
    repair(&nodes[first], damaged).await;
    // It counts again: with it alone, the leader goes on.
    let third = 3 - first - other;
    nodes.remove(third).stop().await;
    let first = if third < first { first - 1 } else { first };
    let going_on = write(&nodes[first], 110, 115);
    tokio::time::timeout(DEADLINE, going_on).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_starts_with_a_replica_that_cannot_and_that_one_is_repaired() {
    let (volumes, mut nodes, first, other) = leading_and_following(calm_settings()).await;
    let before = nodes[first].group().status().leadership.term;
    nodes.remove(other).stop().await;
    let first = if other < first { first - 1 } else { first };
    spoil_log(&Db::open(volumes[other].path(), &DbSettings::default()).unwrap());
    let damaged = volumes[other].start().await;
    let group = damaged.group();
    assert!(group.wants_rows());
    assert!(group.status().halted.is_some());
    // Its other groups go on, and this one does not begin a life of its own.
    let control = damaged.raft.groups()[0].clone();
    assert!(!control.wants_rows());
    damaged.raft.initialize().await.unwrap();
    assert_eq!(group.status().last_index, 0);
    drop((group, control));
    // Unless somebody can send the rows, they stay.
    let nobody = || async { None::<Place> };
    assert!(!damaged.raft.begin_anew(SHARD, nobody).await.unwrap());
    assert!(damaged.group().wants_rows());
    // Nor do they go if nobody can any more by the time that the replica has ended: it does not take
    // itself for an empty one, which could vote.
    let calls = AtomicU32::new(0);
    let once = || async { (calls.fetch_add(1, Ordering::Relaxed) == 0).then(Place::default) };
    assert!(!damaged.raft.begin_anew(SHARD, once).await.unwrap());
    assert_eq!(calls.load(Ordering::Relaxed), 2);
    assert!(damaged.group().wants_rows());
    repair(&nodes[first], &damaged).await;
    let term = nodes[first].group().status().leadership.term;
    assert_eq!(term, before);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replica_gets_a_snapshot_where_the_log_does_not_reach_back() {
    let settings = RaftSettings {
        log_entries: 8,
        ..calm_settings()
    };
    let (_volumes, nodes, first, other) = leading_and_following(settings).await;
    let purged = || nodes[first].group().status().purged_index;
    eventually("the log is purged", || purged() > 5).await;
    repair(&nodes[first], &nodes[other]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_starts_with_a_replica_whose_log_is_purged_beyond_its_state() {
    let settings = RaftSettings {
        log_entries: 8,
        ..calm_settings()
    };
    let (volumes, mut nodes, first, other) = leading_and_following(settings).await;
    let purged = || nodes[other].group().status().purged_index;
    eventually("the log is purged", || purged() > 5).await;
    nodes.remove(other).stop().await;
    let first = if other < first { first - 1 } else { first };
    {
        let db = Db::open(volumes[other].path(), &DbSettings::default()).unwrap();
        let mut batch = db.batch();
        batch.delete(Family::Raft, rows::applied_key(db.space(SHARD).unwrap()));
        db.write(batch).unwrap();
    }
    let damaged = volumes[other].start().await;
    assert!(damaged.group().wants_rows());
    repair(&nodes[first], &damaged).await;
}

/// One that had everything, and does not answer, may have begun anew itself: with both mute, nobody could
/// ever lead again without the leader.
#[tokio::test(flavor = "multi_thread")]
async fn a_replica_does_not_begin_anew_while_another_one_is_silent() {
    let (_volumes, mut nodes, first, other) = leading_and_following(calm_settings()).await;
    let asked = nodes[other].me().id;
    let leading = || nodes[first].group().status();
    let has_all = || {
        let now = leading();
        now.progress.len() == 2 && now.progress.iter().all(|one| one.matched == now.last_index)
    };
    eventually("both others have everything", has_all).await;
    let third = 3 - first - other;
    nodes.remove(third).stop().await;
    let first = if third < first { first - 1 } else { first };
    let refused = nodes[first].group().begin_anew(asked).await;
    assert!(
        matches!(refused, Err(MembershipError::Needed)),
        "{refused:?}"
    );
}
