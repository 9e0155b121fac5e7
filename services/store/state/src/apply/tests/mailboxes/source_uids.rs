//! Imports that keep UIDs.

use super::*;

/// The source's UIDVALIDITY.
const SOURCE: u32 = 1_500_000_000;

fn bench() -> Bench {
    let mut bench = Bench::new();
    bench.done(Kind::RaiseLevel(RaiseLevelCommand { level: 8 }));
    bench
}

fn import(name: &str, uid_validity: u32, uid_next: u32, finish: bool) -> Kind {
    Kind::ImportMailbox(ImportMailboxCommand {
        account: 1,
        name: name.into(),
        uid_validity,
        uid_next,
        finish,
    })
}

fn message(name: &str, uid: u32) -> AppendImportedCommand {
    AppendImportedCommand {
        append: Some(AppendCommand {
            account: 1,
            mailbox: name.into(),
            upload_id: format!("{name}{uid}"),
            email_size: 1,
            ..AppendCommand::default()
        }),
        origin: Some(MessageOrigin {
            uid_validity: SOURCE,
            uid,
            pop3_uidl: format!("old{uid}"),
            kept: None,
        }),
        after_upload_id: String::new(),
    }
}

fn create(name: &str) -> Kind {
    Kind::CreateMailbox(CreateMailboxCommand {
        account: 1,
        name: name.into(),
        special_use: 0,
        mailbox_limit: 99,
        unshared: false,
    })
}

impl Bench {
    fn outcome(&mut self, import: Kind) -> UidOutcome {
        match self.apply(import) {
            Answer::ImportedMailbox(answer) => answer.outcome(),
            answer => panic!("{answer:?}"),
        }
    }

    fn begin(&mut self, name: &str, uid_next: u32) -> UidOutcome {
        self.outcome(import(name, SOURCE, uid_next, false))
    }

    fn finish(&mut self, name: &str, uid_next: u32) -> UidOutcome {
        self.outcome(import(name, SOURCE, uid_next, true))
    }

    /// Imports the message with this UID at the source; returns its UID here.
    fn add(&mut self, name: &str, uid: u32) -> u32 {
        match self.apply(Kind::AppendImported(message(name, uid))) {
            Answer::Appended(appended) => appended.uid,
            answer => panic!("{answer:?}"),
        }
    }

    fn inbox_validity(&self) -> u32 {
        self.mailbox(1, INBOX).uid_validity
    }
}

#[test]
fn an_empty_mailbox_gets_the_uidvalidity_only_when_it_is_complete() {
    let mut bench = bench();
    let own = bench.inbox_validity();
    assert_eq!(bench.begin("INBOX", 12), UidOutcome::Kept);
    assert_eq!([3, 4].map(|uid| bench.add("INBOX", uid)), [3, 4]);
    assert_eq!(bench.inbox_validity(), own);
    // Interrupted and repeated.
    assert_eq!(bench.begin("INBOX", 12), UidOutcome::Kept);
    assert_eq!([4, 9].map(|uid| bench.add("INBOX", uid)), [4, 9]);
    assert_eq!(bench.finish("INBOX", 12), UidOutcome::Kept);
    let row = bench.mailbox(1, INBOX);
    assert_eq!((row.uid_validity, row.uid_next), (SOURCE, 12));
    assert!(row.tombstone_floor > 1 << 40);
    assert_eq!(bench.runs(1, INBOX), [(3, 4), (9, 9)]);
    let (uid, last) = bench.messages(1, INBOX)[2];
    assert_eq!(last.shown(uid, &row).pop3_uidl, "old9");
    // The source has received more.
    assert_eq!(bench.add("INBOX", 13), 13);
    assert_eq!(bench.finish("INBOX", 14), UidOutcome::Kept);
    bench.check_counts(1, INBOX);
}

#[test]
fn a_mailbox_with_other_mail_gives_new_uids_and_keeps_its_uidvalidity() {
    for is_early in [true, false] {
        let mut bench = bench();
        let own = bench.inbox_validity();
        if is_early {
            bench.fill(1);
            assert_eq!(bench.begin("INBOX", 12), UidOutcome::HadMail);
            assert_eq!(bench.add("INBOX", 1), 2);
        } else {
            assert_eq!(bench.begin("INBOX", 12), UidOutcome::Kept);
            assert_eq!(bench.add("INBOX", 1), 1);
            bench.fill(1);
        }
        assert_eq!(bench.add("INBOX", 9), 3);
        assert_ne!(bench.finish("INBOX", 12), UidOutcome::Kept);
        assert_eq!(bench.inbox_validity(), own);
        assert_eq!(bench.runs(1, INBOX), [(1, 3)]);
        bench.check_counts(1, INBOX);
    }
}

#[test]
fn a_uid_that_both_sides_gave_out_ends_the_uidvalidity() {
    let mut bench = bench();
    bench.begin("INBOX", 2);
    bench.add("INBOX", 1);
    bench.finish("INBOX", 2);
    bench.fill(1);
    assert_eq!(bench.finish("INBOX", 2), UidOutcome::Kept);
    assert_eq!(bench.begin("INBOX", 3), UidOutcome::NewMail);
    assert_ne!(bench.inbox_validity(), SOURCE);
    assert_eq!(bench.finish("INBOX", 2), UidOutcome::ValidityUsed);
}

/// The UIDs that a mailbox skips because the rise to level 14 counts as a cold start.
const OWED: u32 = 32;

#[test]
fn new_mail_leaves_the_source_its_next_uids() {
    const OWN: u32 = 4 + (1 << 20);
    const FIRST: u32 = OWN + OWED;
    for is_copy in [false, true] {
        let mut bench = bench();
        bench.done(Kind::RaiseLevel(RaiseLevelCommand { level: 14 }));
        bench.begin("INBOX", 4);
        assert_eq!([1, 3].map(|uid| bench.add("INBOX", uid)), [1, 3]);
        assert_eq!(bench.finish("INBOX", 4), UidOutcome::Kept);
        assert_eq!(bench.mailbox(1, INBOX).uid_next, 4);
        if is_copy {
            bench.apply(transfer_within_inbox(vec![range(1, 1)], TransferMode::Copy));
        } else {
            bench.fill(1);
        }
        assert_eq!(bench.finish("INBOX", 4), UidOutcome::Kept);
        // The source has delivered UID 4.
        assert_eq!(bench.begin("INBOX", 5), UidOutcome::AddedAbove);
        assert_eq!(bench.add("INBOX", 4), FIRST + 1);
        assert_eq!(bench.finish("INBOX", 5), UidOutcome::AddedAbove);
        assert_eq!(bench.runs(1, INBOX), [(1, 1), (3, 3), (FIRST, FIRST + 1)]);
        bench.check_counts(1, INBOX);

        assert_eq!(bench.begin("INBOX", OWN), UidOutcome::AddedAbove);
        assert_eq!(bench.inbox_validity(), SOURCE);
        assert_eq!(bench.begin("INBOX", OWN + 1), UidOutcome::NewMail);
        assert_ne!(bench.inbox_validity(), SOURCE);
    }
}

#[test]
fn uids_that_were_issued_without_a_gap_still_clash() {
    let mut bench = bench();
    bench.begin("INBOX", 2);
    bench.add("INBOX", 1);
    bench.finish("INBOX", 2);
    bench.fill(1);
    bench.done(Kind::RaiseLevel(RaiseLevelCommand { level: 14 }));
    assert_eq!(bench.add("INBOX", 0), 3 + OWED);
    assert_eq!(bench.begin("INBOX", 3), UidOutcome::NewMail);
}

#[test]
fn mail_during_the_first_import_keeps_the_sources_uidvalidity_away() {
    let mut bench = bench();
    bench.done(Kind::RaiseLevel(RaiseLevelCommand { level: 14 }));
    bench.begin("INBOX", 3_000_000);
    bench.add("INBOX", 1);
    bench.fill(1);
    assert_eq!(bench.finish("INBOX", 3_000_000), UidOutcome::NewMail);
    assert_ne!(bench.inbox_validity(), SOURCE);
}

#[test]
fn a_uidvalidity_is_used_once_in_an_account() {
    let mut bench = bench();
    bench.begin("Sent", 2);
    bench.add("Sent", 1);
    bench.finish("Sent", 2);
    assert_eq!(bench.finish("INBOX", 2), UidOutcome::ValidityUsed);
    bench.done(Kind::DeleteMailbox(DeleteMailboxCommand {
        account: 1,
        name: "Sent".into(),
    }));
    bench.done(create("Sent"));
    assert_eq!(bench.finish("Sent", 2), UidOutcome::ValidityUsed);
}

#[test]
fn mailboxes_share_a_uidvalidity_but_no_name_gets_it_twice() {
    let mut bench = bench();
    bench.done(Kind::RaiseLevel(RaiseLevelCommand { level: 9 }));
    for name in ["A", "B", "C", "D"] {
        bench.done(create(name));
        bench.begin(name, 8);
        assert_eq!(bench.add(name, 7), 7);
        assert_eq!(bench.finish(name, 8), UidOutcome::Kept);
    }
    // Returns whether the mailbox still has the source's UIDVALIDITY.
    let rename = |bench: &mut Bench, from: &str, to: &str| {
        bench.done(Kind::RenameMailbox(RenameMailboxCommand {
            account: 1,
            from: from.into(),
            to: to.into(),
            mailbox_limit: 99,
            ..RenameMailboxCommand::default()
        }));
        bench.begin(to, 8) == UidOutcome::Kept
    };
    assert!(rename(&mut bench, "A", "X"));
    bench.done(create("A"));
    assert_eq!(bench.begin("A", 8), UidOutcome::ValidityUsed);
    for name in ["A", "C"] {
        bench.done(Kind::DeleteMailbox(DeleteMailboxCommand {
            account: 1,
            name: name.into(),
        }));
    }
    assert!(rename(&mut bench, "X", "Y"));
    assert!(!rename(&mut bench, "B", "A"));
    assert!(!rename(&mut bench, "D", "C"));
}

#[test]
fn an_unused_mailbox_gives_up_a_uidvalidity_that_an_import_needs() {
    let mut bench = bench();
    let taken = bench.inbox_validity();
    let outcome = bench.outcome(import("Sent", taken, 5, true));
    assert_eq!(outcome, UidOutcome::Kept);
    assert!(bench.inbox_validity() > taken);
}

#[test]
fn extreme_values_leave_room_for_new_mail_and_mailboxes() {
    let mut bench = bench();
    assert_eq!(bench.finish("INBOX", u32::MAX), UidOutcome::TooHigh);
    assert_eq!(bench.add("INBOX", u32::MAX - 1), 1);
    let outcome = bench.outcome(import("Sent", u32::MAX, 5, true));
    assert_eq!(outcome, UidOutcome::Kept);
    assert!(bench.account(1).unwrap().last_uid_validity < u32::MAX / 2);
}

#[test]
fn a_message_does_not_overtake_the_one_before_it() {
    let mut bench = bench();
    let second = Kind::AppendImported(AppendImportedCommand {
        after_upload_id: "INBOX1".into(),
        ..message("INBOX", 2)
    });
    let refusal = bench.refused(second.clone());
    assert_eq!(refusal, RefusalKind::FailedPrecondition);
    bench.add("INBOX", 1);
    bench.done(second);
}

#[test]
fn names_with_wildcards_need_level_8() {
    let mut bench = Bench::new();
    bench.done(Kind::RaiseLevel(RaiseLevelCommand { level: 7 }));
    let refusal = bench.refused(create("VAT 20%"));
    assert_eq!(refusal, RefusalKind::FailedPrecondition);
    bench.done(Kind::RaiseLevel(RaiseLevelCommand { level: 8 }));
    bench.done(create("VAT 20%"));
    assert!(bench.named(1, "VAT 20%").is_some());
}
