//! The jump of counters after volumes went back in time.

use super::*;
use crate::levels::JUMPS;
use crate::model::directory::ControlRow;
use crate::model::uidl::Uidl;
use crate::model::{epoch, jump, restored};

const EPOCH: u64 = 1 << 40;

fn begin(token: u64, uids: u32) -> Kind {
    Kind::Jump(JumpCommand {
        tokens: vec![VolumeToken { node: 1, token }],
        begin: Some(CounterJump {
            epoch: EPOCH + token,
            time_ms: START_MS,
            uids,
            mod_seqs: 5000,
            next_account: 0,
        }),
        ..JumpCommand::default()
    })
}

fn page(rows: u32) -> Kind {
    Kind::Jump(JumpCommand {
        rows,
        ..JumpCommand::default()
    })
}

fn state(bench: &Bench) -> JumpState {
    jump::state(&bench.db, bench.space).unwrap()
}

/// Account 1 has two messages.
fn bench() -> Bench {
    let mut bench = Bench::new();
    bench.done(Kind::RaiseLevel(RaiseLevelCommand { level: JUMPS }));
    bench.fill(2);
    bench
}

#[test]
fn no_write_is_taken_before_the_last_page_and_old_uids_stay() {
    let mut bench = bench();
    let (before, account) = (bench.mailbox(1, INBOX), bench.account(1).unwrap());
    bench.done(begin(1, 100));
    bench.done(page(1));
    let uid_next = |bench: &Bench| [1, 2].map(|id| bench.mailbox(id, INBOX).uid_next);
    assert_eq!(uid_next(&bench), [103, 1]);
    let last = [1, 2].map(|id| jump::last_of(&bench.db, bench.space, id).unwrap());
    assert_eq!(last, [EPOCH + 1, 0]);
    assert_eq!(bench.refused(expunge_first(1)), RefusalKind::Held);
    // As after a lost answer.
    for repeated in [begin(1, 100), page(1000), begin(1, 100), page(1000)] {
        bench.done(repeated);
    }
    assert_eq!(uid_next(&bench), [103, 101]);

    assert!(accepted(bench.apply_with_body(accept(7, &[(0, 1)], 1), 100)).filed);
    assert_eq!(bench.runs(1, INBOX), [(1, 2), (103, 103)]);
    bench.check_counts(1, INBOX);
    let after = bench.mailbox(1, INBOX);
    assert_eq!(after.uid_validity, before.uid_validity);
    assert_eq!(after.tombstone_floor, account.highest_mod_seq + 5000);
    assert!(after.highest_mod_seq > after.tombstone_floor);
    assert_eq!(epoch::of(&bench.db, bench.space).unwrap(), EPOCH + 1);
}

#[test]
fn a_copy_from_the_middle_of_a_jump_finishes_it_and_jumps_again() {
    let mut bench = bench();
    for command in [begin(1, 100), page(1), begin(2, 30), page(1000)] {
        bench.done(command);
    }
    assert_eq!(bench.refused(expunge_first(1)), RefusalKind::Held);
    bench.done(page(1000));
    assert_eq!(
        [1, 2].map(|id| bench.mailbox(id, INBOX).uid_next),
        [133, 131]
    );
    assert_eq!(bench.runs(1, INBOX), [(1, 2)]);
    for (paused_for, owes_pause) in [(EPOCH + 1, true), (EPOCH + 2, false)] {
        bench.done(Kind::Jump(JumpCommand {
            paused_for,
            ..JumpCommand::default()
        }));
        assert_eq!(state(&bench).owes_pause, owes_pause);
    }
}

#[test]
fn a_mailbox_without_enough_uids_gets_a_new_uid_validity_and_keeps_its_uidls() {
    let mut bench = bench();
    let before = bench.mailbox(1, INBOX);
    bench.done(begin(1, u32::MAX - 10));
    bench.done(page(1000));
    let after = bench.mailbox(1, INBOX);
    assert!(after.uid_validity > before.uid_validity);
    assert_eq!((after.uid_next, bench.runs(1, INBOX)), (3, vec![(1, 2)]));
    let messages = bench.messages(1, INBOX).into_iter();
    let uidls: Vec<_> = messages.map(|(_, row)| row.pop3_uidl).collect();
    assert_eq!(
        uidls,
        [1, 2].map(|uid| Uidl::derived(before.uid_validity, uid))
    );
}

#[test]
fn a_later_restore_of_a_copy_gives_higher_uid_validities_whatever_its_epoch() {
    let restored = |token, age_s: u64| {
        let mut bench = bench();
        let skip = jump::distance(0, START_MS, START_MS + age_s * 1000);
        // The command's time stays, as if the copy's UIDVALIDITYs were ahead of the clock.
        bench.done(begin(token, skip.uids));
        bench.done(page(1000));
        bench.account(1).unwrap().last_uid_validity
    };
    assert_eq!(restored(1, 70), restored(900_000, 10) + 60);
}

#[test]
fn a_sealed_shard_jumps_and_keeps_its_mail_and_its_seal() {
    let mut bench = bench();
    let close = |closure: Closure| {
        Kind::Closed(ClosedCommand {
            closure: closure.into(),
            fenced_by: 0,
        })
    };
    let seal = |bench: &Bench| crate::model::archive::closed(&bench.db, bench.space).unwrap();
    bench.done(close(Closure::Sealed));
    let (sealed, messages) = (seal(&bench).unwrap().index, bench.messages(1, INBOX));
    bench.done(begin(1, 100));
    bench.done(page(1000));
    assert_eq!(seal(&bench).unwrap().index, sealed);
    assert_eq!(bench.messages(1, INBOX), messages);
    assert_eq!(bench.refused(expunge_first(1)), RefusalKind::Held);
    bench.done(close(Closure::Unspecified));
    assert!(accepted(bench.apply_with_body(accept(7, &[(0, 1)], 1), 100)).filed);
    assert_eq!(bench.runs(1, INBOX), [(1, 2), (103, 103)]);
}

#[test]
fn an_account_that_is_coming_does_not_jump() {
    let mut bench = bench();
    bench.apply(Kind::OpenImport(OpenImportCommand {
        account: 77,
        r#move: 1,
    }));
    let row = |bench: &Bench| account::row(&bench.db, bench.space, 77).unwrap();
    let before = row(&bench).unwrap();
    assert_eq!(before.coming, 1);
    bench.done(begin(1, 100));
    bench.done(page(1000));
    assert_eq!(row(&bench), Some(before));
    assert!(state(&bench).pending.is_empty());
}

#[test]
fn shard_0_jumps_and_pauses_erasure_in_one_command() {
    let mut bench = Bench::empty(ShardId::CONTROL);
    bench.done(Kind::RaiseLevel(RaiseLevelCommand { level: JUMPS }));
    bench.done(begin(1, 100));
    assert!(restored::is_erasure_paused(&bench.db, bench.space).unwrap());
    let key = crate::model::directory::control(bench.space);
    let row: ControlRow = bench.db.row(Family::Directory, key).unwrap().unwrap();
    assert!(row.last_account > EPOCH && row.last_account_move > EPOCH);
    assert!(state(&bench).pending.is_empty());
}
