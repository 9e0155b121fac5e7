//! Deleted mail: what is kept, how it returns, when it goes, and what a legal hold changes.

mod removal;

use super::*;
use crate::apply::Commit;
use crate::model::recovery::{self, KeptRow};
use crate::model::{Flow, RowType, encode};

const DAY: u64 = 86_400_000;
const RAISE: Kind = Kind::RaiseLevel(RaiseLevelCommand {
    level: crate::levels::RECOVERY,
});
/// Erases the deleted mail of account 1.
pub(in crate::apply::tests) const PURGE: Kind = Kind::PurgeKept(PurgeKeptCommand {
    account: 1,
    limit: 100,
});
const DROP: Kind = Kind::DropAccount(DropAccountCommand { account: 1 });

/// Account 1 has `count` messages of 120 bytes in INBOX, and a quota of eight.
fn filled(count: u64) -> Bench {
    let mut bench = Bench::new();
    bench.done(RAISE);
    bench.fill(count);
    bench
}

fn expunge(bench: &mut Bench, mailbox: &str, uids: UidRange) {
    bench.done(Kind::Expunge(ExpungeCommand {
        account: 1,
        mailbox: bench.named(1, mailbox).unwrap(),
        uids: vec![uids],
        ignore_deleted_flag: true,
        limit: 100,
        copied: None,
    }));
}

fn transfer(bench: &mut Bench, mode: TransferMode, uids: UidRange, target: &str) {
    bench.done(Kind::Transfer(TransferCommand {
        account: 1,
        mailbox: INBOX,
        uids: vec![uids],
        target: target.into(),
        mode: mode.into(),
        limit: 100,
    }));
}

pub(in crate::apply::tests) fn reap(bench: &mut Bench) {
    let page = ReapCommand {
        limit: 1,
        ..ReapCommand::default()
    };
    while bench.apply(Kind::Reap(page)) == Answer::Reaped(ReapAnswer { more: true }) {}
}

fn restore(bench: &mut Bench, ids: &[u64], target: &str) -> RestoreKeptResponse {
    let command = RestoreKeptCommand {
        account: 1,
        ids: ids.to_vec(),
        target: target.into(),
        mailbox_limit: 100,
    };
    match bench.apply(Kind::RestoreKept(command)) {
        Answer::RestoredKept(answer) => answer,
        answer => panic!("{answer:?}"),
    }
}

/// Returns whether the indexes named account 1.
pub(in crate::apply::tests) fn expire(bench: &mut Bench, before_ms: u64, size_limit: u64) -> bool {
    let due = recovery::due(&bench.db, bench.space, before_ms, size_limit, 9).unwrap();
    let clock_ms = bench.now_ms;
    bench.done(Kind::ExpireKept(ExpireKeptCommand {
        accounts: vec![1],
        before_ms,
        size_limit,
        limit: 100,
        clock_ms,
    }));
    due.contains(&1)
}

pub(in crate::apply::tests) fn set_hold(bench: &Bench, held: bool) {
    let mut commit = Commit::start(&bench.db, bench.space).unwrap();
    crate::apply::mailboxes::recovery::set_hold(&mut commit, 1, held).unwrap();
    let mut batch = bench.db.batch();
    commit.write_into(&mut batch);
    bench.db.write(batch).unwrap();
}

/// The kept messages of account 1, checked against its totals.
fn kept(bench: &Bench) -> Vec<KeptRow> {
    let state = recovery::state(&bench.db, bench.space, 1).unwrap();
    let mut rows = Vec::new();
    let each = |_, row| {
        rows.push(row);
        Flow::Continue(())
    };
    recovery::visit(&bench.db, &state.range(bench.space, 1), each).unwrap();
    assert_eq!(state.messages, rows.len() as u64);
    assert_eq!(state.size, rows.iter().map(|row| row.size).sum::<u64>());
    rows
}

#[test]
fn only_the_last_copy_of_the_account_is_kept() {
    let mut bench = filled(0);
    bench.apply_with_body(accept(1, &[(0, 1), (1, 2)], 2), 100);
    for _ in 0..2 {
        transfer(&mut bench, TransferMode::Copy, range(1, 1), "Trash");
    }
    expunge(&mut bench, "INBOX", range(1, 1));
    assert_eq!(kept(&bench), []);
    expunge(&mut bench, "Trash", range(1, 2));
    let mailboxes: Vec<_> = kept(&bench).into_iter().map(|row| row.mailbox).collect();
    assert_eq!(mailboxes, ["Trash"]);
    assert_eq!(bench.account(1).unwrap().octets, 0);
    bench.done(PURGE);
    assert_eq!((kept(&bench).len(), bench.gone()), (0, 0));
    bench.done(expunge_first(2));
    bench.done(Kind::DropAccount(DropAccountCommand { account: 2 }));
    reap(&mut bench);
    assert_eq!((bench.emails(), bench.gone()), (0, 100));
    assert_eq!(recovery::clock(&bench.db, bench.space).unwrap(), None);
}

#[test]
fn a_deleted_mailbox_returns_with_its_role_flags_and_dates() {
    let mut bench = filled(2);
    bench.done(Kind::StoreFlags(StoreFlagsCommand {
        account: 1,
        mailbox: INBOX,
        uids: vec![range(2, 2)],
        operation: FlagOperation::Add.into(),
        system_flags: (message::SEEN | message::DELETED).into(),
        keywords: vec!["Work".into()],
        limit: 9,
        ..StoreFlagsCommand::default()
    }));
    let (_, before) = bench.messages(1, INBOX)[1];
    transfer(&mut bench, TransferMode::Move, range(1, 2), "Drafts");
    let name = "Drafts".into();
    bench.done(Kind::DeleteMailbox(DeleteMailboxCommand {
        account: 1,
        name,
    }));
    reap(&mut bench);
    bench.now_ms += DAY;
    assert_eq!(restore(&mut bench, &[1, 1, 2, 3], "").restored, [1, 2]);
    assert_eq!(
        restore(&mut bench, &[1, 2], ""),
        RestoreKeptResponse::default()
    );
    let id = bench.named(1, "Drafts").unwrap();
    let (mailbox, (_, after)) = (bench.mailbox(1, id), bench.messages(1, id)[1]);
    assert_eq!(mailbox.special_use, i32::from(SpecialUse::Drafts));
    assert_eq!(mailbox.keyword_names(after.keywords), ["Work"]);
    assert_eq!(
        (after.system_flags, after.date_ms),
        (message::SEEN, before.date_ms)
    );
    assert_eq!(after.saved_ms, bench.now_ms.try_into().ok());
    assert_ne!(after.email, before.email);
    bench.check_counts(1, id);
    assert_eq!((bench.emails(), bench.gone()), (2, 0));
}

fn mark_as_drafts(bench: &mut Bench, first: u32, last: u32) {
    bench.done(Kind::StoreFlags(StoreFlagsCommand {
        account: 1,
        mailbox: INBOX,
        uids: vec![range(first, last)],
        operation: FlagOperation::Add.into(),
        system_flags: message::DRAFT.into(),
        limit: 9,
        ..StoreFlagsCommand::default()
    }));
}

#[test]
fn only_a_new_draft_is_erased_as_an_autosave() {
    let mut bench = filled(3);
    mark_as_drafts(&mut bench, 2, 3);
    transfer(&mut bench, TransferMode::Move, range(1, 2), "Drafts");
    expunge(&mut bench, "Drafts", range(1, 1));
    assert_eq!((kept(&bench).len(), bench.gone()), (1, 0));
    expunge(&mut bench, "Drafts", range(2, 2));
    assert_eq!((kept(&bench).len(), bench.gone()), (1, 100));
    bench.now_ms += DAY;
    transfer(&mut bench, TransferMode::Move, range(3, 3), "Drafts");
    expunge(&mut bench, "Drafts", range(3, 3));
    assert_eq!((kept(&bench).len(), bench.gone()), (2, 100));
}

#[test]
fn messages_that_exceed_the_quota_stay_recoverable() {
    let mut bench = filled(10);
    expunge(&mut bench, "INBOX", range(1, 3));
    let answer = restore(&mut bench, &[1, 2, 3], "Found/Today");
    assert_eq!((answer.restored, answer.over_quota), (vec![1], 2));
    let target = bench.named(1, "Found/Today").unwrap();
    assert_eq!(
        (bench.messages(1, target).len(), kept(&bench).len()),
        (1, 2)
    );
}

#[test]
fn the_oldest_go_by_age_and_by_size() {
    let mut bench = filled(4);
    for uid in 1..=4 {
        expunge(&mut bench, "INBOX", range(uid, uid));
        bench.now_ms += DAY;
    }
    let clock = |bench: &Bench| recovery::clock(&bench.db, bench.space).unwrap();
    assert_eq!(clock(&bench), Some(START_MS));
    assert!(!expire(&mut bench, START_MS, 480));
    assert_eq!((bench.gone(), clock(&bench)), (0, Some(bench.now_ms)));
    assert!(expire(&mut bench, START_MS + 1, 0));
    assert_eq!(bench.gone(), 100);
    assert!(expire(&mut bench, 0, 239));
    assert_eq!(
        (bench.gone(), kept(&bench)[0].deleted_ms),
        (300, START_MS + 3 * DAY)
    );
    assert!(!expire(&mut bench, START_MS + 3 * DAY, 120));
}

#[test]
fn a_hold_keeps_everything_until_it_is_lifted() {
    let mut bench = filled(2);
    let deliver_hidden = |bench: &mut Bench, first: u64| {
        let kinds = [
            HeldCopy::Submitted,
            HeldCopy::Forwarded,
            HeldCopy::Unspecified,
        ];
        for (number, held) in (first..).zip(kinds) {
            let mut command = accept_command(number, &[(0, 1)], 1);
            command.local[0].destination = Some(Destination {
                held: held.into(),
                // A plan without copies is Sieve's discard.
                plan: (held == HeldCopy::Unspecified).then(FilterPlan::default),
                ..Destination::default()
            });
            bench.apply_with_body(delivery(command), 100);
        }
    };
    deliver_hidden(&mut bench, 10);
    assert_eq!((kept(&bench).len(), bench.gone()), (0, 300));
    expunge(&mut bench, "INBOX", range(1, 1));
    set_hold(&bench, true);
    mark_as_drafts(&mut bench, 2, 2);
    transfer(&mut bench, TransferMode::Move, range(2, 2), "Drafts");
    expunge(&mut bench, "Drafts", range(1, 1));
    let account = bench.account(1);
    for _ in 0..2 {
        deliver_hidden(&mut bench, 20);
    }
    assert_eq!(bench.account(1), account);
    assert!(!expire(&mut bench, u64::MAX, 1));
    for erasing in [PURGE, DROP] {
        assert_eq!(bench.refused(erasing), RefusalKind::FailedPrecondition);
    }
    let reasons: Vec<_> = kept(&bench).iter().map(KeptRow::reason).collect();
    assert_eq!(
        format!("{reasons:?}"),
        "[Deleted, Draft, Sent, Received, Received]"
    );
    assert_eq!(bench.gone(), 600);
    set_hold(&bench, false);
    assert!(expire(&mut bench, u64::MAX, 0));
    assert_eq!((bench.emails(), bench.gone()), (0, 1100));
}

#[test]
fn held_mail_of_a_backup_returns_once_and_only_under_a_hold() {
    let mut bench = filled(1);
    let level = crate::levels::RESTORED_HELD_MAIL;
    bench.done(Kind::RaiseLevel(RaiseLevelCommand { level }));
    let append = Kind::AppendImported(AppendImportedCommand {
        append: Some(AppendCommand {
            account: 1,
            upload_id: "held".into(),
            // More than the quota.
            email_size: 1_000_000,
            ..AppendCommand::default()
        }),
        origin: Some(MessageOrigin {
            kept: Some(KeptOrigin {
                reason: KeptReason::Removed.into(),
                mailbox: "INBOX".into(),
                deleted_ms: 7,
                removal: 9,
                ..KeptOrigin::default()
            }),
            ..MessageOrigin::default()
        }),
        after_upload_id: String::new(),
    });
    assert_eq!(needed_level(&append), level);
    let refusal = bench.refused(append.clone());
    assert_eq!(refusal, RefusalKind::FailedPrecondition);

    set_hold(&bench, true);
    let account = bench.account(1);
    bench.done(append.clone());
    bench.done(append);
    assert!(!expire(&mut bench, u64::MAX, 1));
    let facts = |row: &KeptRow| (row.reason(), row.mailbox_id, row.deleted_ms, row.removal);
    let rows: Vec<_> = kept(&bench).iter().map(facts).collect();
    assert_eq!(rows, [(KeptReason::Removed, INBOX, 7, 9)]);
    assert_eq!(bench.account(1), account);
    assert_eq!(bench.emails(), 2);
    set_hold(&bench, false);
    assert!(expire(&mut bench, 8, 0));
    assert_eq!(bench.emails(), 1);
}

#[test]
fn kept_mail_moves_with_its_account() {
    let (mut from, mut to) = (filled(1), Bench::empty(ShardId::new(2)));
    let (account, r#move) = (1, 5);
    expunge(&mut from, "INBOX", range(1, 1));
    let row = encode(&from.account(1).unwrap());
    from.done(Kind::CloseForMove(CloseForMoveCommand {
        account,
        r#move,
        for_good: false,
    }));
    assert!(!expire(&mut from, u64::MAX, 0));
    to.done(RAISE);
    to.done(Kind::OpenImport(OpenImportCommand { account, r#move }));
    let email = kept(&from)[0].email;
    to.done(Kind::ImportEmail(ImportEmailCommand {
        account,
        r#move,
        email,
        ..ImportEmailCommand::default()
    }));
    let ranges = RowType::of_catalog(from.space, 1);
    for (kind, range) in ranges.filter(|it| matches!(it.0, RowType::Kept | RowType::KeptState)) {
        let (key, value) = from.db.head(kind.family(), &range).unwrap().unwrap();
        let rows = vec![ImportedRow {
            key: key[8..].to_vec().into(),
            value,
        }];
        let family = kind.family().name().into();
        let import = Kind::ImportRows(ImportRowsCommand {
            account,
            r#move,
            family,
            rows,
        });
        assert_eq!(needed_level(&import), 9);
        to.done(import.clone());
        to.done(import);
    }
    to.done(Kind::FinishImport(FinishImportCommand {
        account,
        r#move,
        row,
        limit: 9,
    }));
    assert_eq!((kept(&to), to.emails()), (kept(&from), 1));
    from.done(Kind::LeaveAccount(LeaveAccountCommand {
        account,
        r#move,
        to: 2,
        ..LeaveAccountCommand::default()
    }));
    reap(&mut from);
    assert!(!expire(&mut from, u64::MAX, 1) && expire(&mut to, u64::MAX, 0));
    assert_eq!((from.emails(), from.gone(), to.emails()), (0, 100, 0));
}

#[test]
fn level_8_keeps_nothing_and_reaps_as_released() {
    let mut bench = Bench::new();
    bench.done(Kind::RaiseLevel(RaiseLevelCommand { level: 8 }));
    bench.fill(3);
    bench.done(expunge_first(1));
    assert_eq!((kept(&bench).len(), bench.gone()), (0, 100));
    bench.done(DROP);
    bench.done(Kind::Reap(ReapCommand::default()));
    let key = crate::model::spool::doomed(bench.space, 1, 0);
    let row: crate::model::spool::DoomedRow = bench.db.row(Family::Spool, key).unwrap().unwrap();
    assert_eq!(row.gone.len(), 9);
}
