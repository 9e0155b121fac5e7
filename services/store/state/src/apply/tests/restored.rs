//! The queue's hold after a restore.

use super::settling::{bounced, lease, settle, states};
use super::*;
use crate::levels::RESTORES;
use crate::model::{encode, restored, spool};

/// A restored shard. Message 1 was in the backup, and message 2 is new.
fn bench() -> Bench {
    let mut bench = Bench::new();
    bench.done(Kind::RaiseLevel(RaiseLevelCommand { level: RESTORES }));
    lease(&mut bench, "q", 0);
    for number in [1, 2] {
        bench.apply_with_body(accept(number, &[], 1), 100);
    }
    let (mut batch, mut state) = (bench.db.batch(), states(&bench, 1).remove(0));
    restored::mark(&mut state, &id(1));
    let key = spool::recipient(bench.space, &id(1), 0);
    batch.put(Family::Spool, key, encode(&state));
    let row = Rows::get(&bench.db, Family::Spool, spool::shard(bench.space));
    let (mut row, mut extension) = spool::decode_shard(row.unwrap().unwrap()).unwrap();
    (row.remote_held, extension.marks_restored) = (true, true);
    let row = spool::encode_shard(&row, &extension);
    batch.put(Family::Spool, spool::shard(bench.space), row);
    bench.db.write(batch).unwrap();
    bench
}

/// Bounces a message, and returns whether its DSN is on hold.
fn dsn_is_held(bench: &mut Bench, number: u64) -> bool {
    let mut command = settle(1, number, &[(0, bounced())]);
    command.letters[0].notifications = vec![accept_command(number + 10, &[], 1)];
    bench.apply_with_body(Kind::Settle(command), 100);
    states(bench, number + 10)[0].restored_ms > 0
}

#[test]
fn a_dsn_is_held_with_its_message() {
    let mut bench = bench();
    assert!(dsn_is_held(&mut bench, 1));
    assert!(!dsn_is_held(&mut bench, 2));
}

#[test]
fn no_dsn_is_held_after_the_release() {
    let mut bench = bench();
    bench.done(Kind::ReleaseRemote(ReleaseRemoteCommand {}));
    assert!(!dsn_is_held(&mut bench, 1));
}
