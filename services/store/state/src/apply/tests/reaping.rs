use super::*;
use crate::levels::DOOM_PROGRESS;
use crate::model::spool::{self, DoomedRow, ShardRow};

impl Bench {
    fn shard(&self) -> ShardRow {
        let row = Rows::row(&self.db, Family::Spool, spool::shard(self.space));
        row.unwrap().unwrap()
    }
}

#[test]
fn marks_go_by_age_and_not_before() {
    let mut bench = Bench::new();
    let old = id(1);
    let new = QueueId::mint(SHARD, START_MS + 5000, 1).unwrap();
    for id in [old, new] {
        let mut command = accept_command(1, &[(0, 1)], 1);
        command.queue_id = id.to_string();
        bench.apply_with_body(Kind::Accept(command), 100);
    }
    let reap = |accepted: u64, filed: u64| {
        Kind::Reap(ReapCommand {
            accepted_before_ms: accepted,
            filed_before_ms: filed,
            limit: 100,
            ..ReapCommand::default()
        })
    };
    let has = |bench: &Bench, id: &QueueId| {
        let mark = Rows::get(&bench.db, Family::Spool, spool::mark(bench.space, id)).unwrap();
        let filed = Rows::get(&bench.db, Family::Dedupe, spool::filed(bench.space, id, 0)).unwrap();
        (mark.is_some(), filed.is_some())
    };
    bench.done(reap(START_MS, START_MS));
    assert_eq!(has(&bench, &old), (true, true));
    bench.done(reap(START_MS + 1, START_MS));
    assert_eq!(has(&bench, &old), (false, true));
    bench.done(reap(START_MS + 1, START_MS + 1));
    assert_eq!(
        (has(&bench, &old), has(&bench, &new)),
        ((false, false), (true, true))
    );
    bench.done(reap(START_MS + 6000, START_MS + 6000));
    assert_eq!(has(&bench, &new), (false, false));
}

/// The delivery of a letter that came so many milliseconds after the start.
fn deliver(millis: u64) -> Kind {
    let id = QueueId::mint(SHARD, START_MS + millis, 1).unwrap();
    delivery(AcceptCommand {
        queue_id: id.to_string(),
        ..accept_command(1, &[(0, 1)], 1)
    })
}

#[test]
fn a_letter_older_than_the_marks_of_filing_is_refused_and_not_filed_twice() {
    let mut bench = Bench::new();
    for millis in 0..3 {
        bench.apply_with_body(deliver(millis), 100);
    }
    // One row at a time: what is not removed yet answers still, and nothing is filed meanwhile.
    bench.done(Kind::Reap(ReapCommand {
        filed_before_ms: START_MS + 2,
        limit: 1,
        ..ReapCommand::default()
    }));
    let refused = bench.apply_with_body(deliver(0), 100);
    let Answer::Refused(refused) = refused else {
        panic!("{refused:?}");
    };
    assert_eq!(refused.kind(), RefusalKind::FailedPrecondition);
    for remembered in [1, 2] {
        let answer = bench.apply_with_body(deliver(remembered), 100);
        assert!(matches!(answer, Answer::Delivered(_)), "{answer:?}");
    }
    assert_eq!(bench.messages(1, INBOX).len(), 3);
}

#[test]
fn a_clock_that_was_a_month_ahead_does_no_harm_once_it_is_right() {
    const MONTH: u64 = 30 * 86_400_000;
    let mut bench = Bench::new();
    let reap = |now: u64| {
        Kind::Reap(ReapCommand {
            accepted_before_ms: now - 1000,
            filed_before_ms: now - 1000,
            limit: 100,
            ..ReapCommand::default()
        })
    };
    bench.now_ms = START_MS + MONTH;
    bench.done(reap(START_MS + MONTH));
    bench.now_ms = START_MS + 10_000;
    let refused = |bench: &mut Bench, millis| {
        let answer = bench.apply_with_body(deliver(millis), 100);
        matches!(answer, Answer::Refused(_))
    };
    // As it was for a month in shards of earlier levels.
    bench.done(reap(START_MS + 10_000));
    assert!(refused(&mut bench, 10_001));
    assert_eq!(bench.shard().now_ms, START_MS + MONTH);

    bench.done(Kind::RaiseLevel(RaiseLevelCommand { level: 4 }));
    bench.done(reap(START_MS + 10_000));
    assert_eq!(bench.shard().now_ms, START_MS + 10_000);
    assert!(refused(&mut bench, 9_999), "its mark may be gone");
    assert!(!refused(&mut bench, 10_001));
    assert!(!refused(&mut bench, 10_001), "it is known");
    assert_eq!(bench.messages(1, INBOX).len(), 1);
    let row = bench.shard();
    let floors = [row.accepted_floor_ms, row.filed_floor_ms];
    assert_eq!(floors, [START_MS + 9_000; 2]);
    // Time still does not go back for a little.
    bench.now_ms -= 5_000;
    bench.done(reap(START_MS + 5_000));
    let row = bench.shard();
    assert_eq!([row.now_ms, row.filed_forgotten_ms], [START_MS + 10_000; 2]);
}

#[test]
fn a_letter_is_known_for_as_long_as_it_is_here() {
    let mut bench = Bench::new();
    bench.apply_with_body(accept(1, &[], 1), 100);
    bench.done(Kind::Reap(ReapCommand {
        accepted_before_ms: START_MS + 1,
        limit: 9,
        ..ReapCommand::default()
    }));
    assert!(!accepted(bench.apply_with_body(accept(1, &[], 1), 100)).filed);
    assert_eq!(
        bench.count(Family::Spool, spool::due_at(bench.space, START_MS)),
        1
    );
    assert_eq!(bench.gone(), 100);
}

#[test]
fn marks_of_appends_go_with_their_index() {
    let mut bench = Bench::new();
    let append = Kind::Append(AppendCommand {
        account: 1,
        mailbox: "Sent".into(),
        upload_id: "u.1".into(),
        ..AppendCommand::default()
    });
    bench.done(append);
    let count = |bench: &Bench| bench.count(Family::Dedupe, bench.space.key());
    assert_eq!(count(&bench), 2);
    bench.done(Kind::Reap(ReapCommand {
        appended_before_ms: START_MS + 1,
        limit: 9,
        ..ReapCommand::default()
    }));
    assert_eq!(count(&bench), 0);
}

#[test]
fn removed_mailboxes_are_emptied_a_page_at_a_time_at_each_level() {
    for level in [DOOM_PROGRESS - 1, DOOM_PROGRESS] {
        let mut bench = Bench::new();
        bench.done(Kind::RaiseLevel(RaiseLevelCommand { level }));
        for number in 0..5 {
            let letter = accept(number, &[(0, 1), (1, 2)], 2);
            assert!(accepted(bench.apply_with_body(letter, 100)).filed);
        }
        let drop = |account| Kind::DropAccount(DropAccountCommand { account });
        let reap = Kind::Reap(ReapCommand {
            limit: 2,
            ..ReapCommand::default()
        });
        bench.done(drop(2));
        bench.done(reap.clone());
        let key = spool::doomed(bench.space, 2, INBOX);
        let row: DoomedRow = Rows::row(&bench.db, Family::Spool, key).unwrap().unwrap();
        let messages_gone = row.gone.first().map(|uid| last_u32(uid).unwrap());
        let keeps_progress = level == DOOM_PROGRESS;
        assert_eq!(messages_gone, keeps_progress.then_some(2));
        assert_eq!((bench.messages(2, INBOX).len(), bench.emails()), (3, 5));
        // One that comes before it, in the middle.
        bench.done(drop(1));
        let mut rounds = 0;
        while let Answer::Reaped(ReapAnswer { more: true }) = bench.apply(reap.clone()) {
            rounds += 1;
            assert!(rounds < 50);
        }
        assert_eq!((bench.emails(), bench.gone()), (0, 500));
        for account in [1, 2] {
            // Only the mark is left of it.
            let key = bench.space.key().u64(account);
            let rows =
                [Family::Mailbox, Family::Change].map(|family| bench.count(family, key.clone()));
            assert_eq!(rows, [1, 0], "account {account}, level {level}");
        }
    }
}
