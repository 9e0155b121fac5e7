//! Outcome records, and the texts that 0.4.0 stores in their place. The texts are copies on purpose.

use postino_proto::mail::v1::{Delay, DelayStep, Envelope};
use postino_proto::outcome::Outcome;
use postino_proto::queue::v1::AttemptResult;
use postino_proto::store::v1::{
    AttemptEnd, FilterReport, FolderRole, OutcomeCause, OutcomeRecord, RecipientOutcome,
    RecipientState, RecipientStatus, RefusalScope, SmtpStage, TrackingEvent, TrackingKind,
};

use super::check;

#[test]
fn outcome_records_are_golden() {
    let full = OutcomeRecord {
        cause: OutcomeCause::Released.into(),
        stage: SmtpStage::Rcpt.into(),
        scope: RefusalScope::Sender.into(),
        status: "s".into(),
        child: "c".into(),
        folder: FolderRole::Junk.into(),
        expired: true,
        dsn_passed_on: true,
        merged: true,
        dsn_withheld: true,
        withheld: Vec::new(),
        delay: None,
    };
    check(full, "080a100618032201732a016330023801400148015001");
    let withheld = OutcomeRecord {
        withheld: vec!["w".into()],
        ..OutcomeRecord::default()
    };
    check(withheld, "5a0177");
    let mut delay = Delay::since(1);
    delay.extend(DelayStep::Greeting, "d", 4);
    let late = OutcomeRecord {
        delay: Some(delay.clone()),
        ..OutcomeRecord::default()
    };
    check(late, "620b08011207080d10031a0164");
    let envelope = Envelope {
        delay: Some(delay),
        ..Envelope::default()
    };
    check(envelope, "ca010b08011207080d10031a0164");
    macro_rules! carried {
        ($message:ident, $hex:literal) => {
            let record = Some(OutcomeCause::Attempted.into());
            check(
                $message {
                    record,
                    ..Default::default()
                },
                $hex,
            );
        };
    }
    carried!(RecipientOutcome, "32020801");
    carried!(RecipientState, "52020801");
    carried!(AttemptEnd, "32020801");
    carried!(FilterReport, "3a020801");
    carried!(TrackingEvent, "ba01020801");
    carried!(AttemptResult, "2a020801");
}

fn old(status: RecipientStatus, reply: &str, remote: &str) -> RecipientState {
    RecipientState {
        status: status.into(),
        last_reply: reply.into(),
        last_remote: remote.into(),
        ..RecipientState::default()
    }
}

#[test]
fn only_our_own_reply_names_a_child() {
    use OutcomeCause::*;
    for (start, cause) in [
        ("250 2.0.0 changed by a rule;", Edited),
        ("250 2.0.0 released from the quarantine;", Released),
        ("250 2.0.0 journal report", Journaled),
        ("250 2.0.0 the scheduled time has come;", Scheduled),
        ("250 2.0.0 not taken by the old server;", Reclaimed),
        (
            "250 2.0.0 group expanded; members skipped: 1;",
            GroupExpanded,
        ),
        ("more members follow;", GroupPage),
        ("250 2.0.0", Resubmitted),
    ] {
        let reply = format!("{start} queued as X");
        let record = |remote| old(RecipientStatus::Delivered, &reply, remote).record();
        assert_eq!(record(""), cause.with_child("X"));
        assert_eq!(record("mx.far.test"), Attempted.into());
    }
}

#[test]
fn a_text_gives_the_cause_only_without_a_record() {
    use OutcomeCause::*;
    use RecipientStatus::{Bounced, Delivered, Pending, Removed};
    let held = "550 5.7.1 the message was held for review, and was not released";
    let unread = "451 4.3.0 the store cannot read the message";
    let kept = "250 2.0.0 kept by a@b, since the redirect failed: 550 no";
    for (status, reply, cause) in [
        (Pending, "", Unspecified),
        (Pending, unread, Unreadable),
        (Delivered, "250 2.0.0 group expanded", GroupExpanded),
        (Delivered, kept, RedirectFailed),
        (Bounced, held, QuarantineBounced),
        (Removed, "", RemovedByOperator),
        (Removed, "canceled by the sender", CancelledBySender),
        (Removed, "deleted from the quarantine", QuarantineDeleted),
        (Removed, "expired in the quarantine", QuarantineExpired),
    ] {
        let mut state = old(status, reply, "");
        assert_eq!(state.record(), cause.into(), "{reply}");
        state.record = Some(Rejected.into());
        assert_eq!(state.record(), Rejected.into(), "{reply}");
    }
}

#[test]
fn a_merge_marks_an_outcome_in_both_forms() {
    let reply = "250 ok (DSN request passed on)";
    for record in [None, Some(OutcomeCause::Attempted.into())] {
        let mut state = old(RecipientStatus::Delivered, reply, "mx.far.test");
        state.record = record;
        assert!(!state.record().merged);
        state.set_merged();
        assert!(state.last_reply.ends_with(" (sent by the former primary)"));
        assert!(state.record().merged);
        assert_eq!(state.record().dsn_passed_on, state.record.is_none());
    }
}

#[test]
fn the_names_of_scripts_and_folders_do_not_change_an_outcome() {
    for (mailbox, record, expected) in [
        (None, OutcomeCause::Discarded.into(), Outcome::Discarded),
        (Some("Ads, Junk"), FolderRole::Other.into(), Outcome::Folder),
        (Some("Spam"), FolderRole::Junk.into(), Outcome::Junk),
    ] {
        let report = FilterReport {
            summary: "vacation by old redirect rules".into(),
            mailboxes: Vec::from_iter(mailbox.map(str::to_owned)),
            queued: vec!["X".into()],
            record: Some(record),
            ..FilterReport::default()
        };
        let event = TrackingEvent::default().filed(&Default::default(), "INBOX", Some(&report));
        assert_eq!(event.kind(), TrackingKind::Delivered);
        assert_eq!(Outcome::of(&event), Some(expected));
    }
}
