//! A former primary's mail is added once, whether the merge or the queue comes first.

use postino_proto::store::v1::merge_command::Subject;

use super::backup::archiving::archived;
use super::*;
use crate::levels::ARCHIVE;
use crate::model::merge::origin;
use crate::model::spool;

fn promoted() -> Bench {
    let mut bench = Bench::new();
    bench.done(Kind::RaiseLevel(RaiseLevelCommand { level: ARCHIVE }));
    bench
}

fn is_known(bench: &mut Bench, subject: Subject) -> bool {
    let subject = Some(subject);
    match bench.apply(Kind::Merge(MergeCommand { subject })) {
        Answer::Merged(answer) => answer.known == [true],
        answer => panic!("{answer:?}"),
    }
}

/// Account 1's copy of a message.
fn delivered(number: u64, step: MergeStep) -> Subject {
    Subject::Emails(MergedEmails {
        account: 1,
        step: step.into(),
        emails: vec![merged_emails::Email {
            email: 99,
            queue_id: id(number).to_string(),
            recipients: vec![0],
        }],
    })
}

fn deliver(bench: &mut Bench, number: u64) {
    bench.apply_with_body(delivery(accept_command(number, &[(0, 1)], 1)), 100);
}

#[test]
fn the_merge_and_the_queue_never_both_deliver() {
    let mut bench = promoted();
    deliver(&mut bench, 1);
    assert!(is_known(&mut bench, delivered(1, MergeStep::Begin)));

    assert!(!is_known(&mut bench, delivered(2, MergeStep::Unspecified)));
    deliver(&mut bench, 2);
    assert_eq!(bench.messages(1, INBOX).len(), 2, "a dry run takes nothing");

    assert!(!is_known(&mut bench, delivered(3, MergeStep::Begin)));
    deliver(&mut bench, 3);
    assert_eq!(bench.messages(1, INBOX).len(), 2);
    // An interrupted merge goes on, and an ended one does not.
    assert!(!is_known(&mut bench, delivered(3, MergeStep::Begin)));
    is_known(&mut bench, delivered(3, MergeStep::End));
    assert!(is_known(&mut bench, delivered(3, MergeStep::Begin)));
}

#[test]
fn a_delivery_that_the_former_primary_has_forgotten_is_known_by_its_account() {
    let mut bench = promoted();
    let level = crate::levels::FORGOTTEN_DELIVERIES;
    bench.done(Kind::RaiseLevel(RaiseLevelCommand { level }));
    let forgotten = |account: u64, number: u64, step: MergeStep| {
        Subject::Emails(MergedEmails {
            account,
            step: step.into(),
            emails: vec![merged_emails::Email {
                email: number,
                queue_id: id(number).to_string(),
                recipients: Vec::new(),
            }],
        })
    };
    let subject = Some(forgotten(1, 1, MergeStep::Begin));
    let command = Kind::Merge(MergeCommand { subject });
    assert_eq!(needed_level(&command), level);
    deliver(&mut bench, 1);
    assert!(is_known(&mut bench, forgotten(1, 1, MergeStep::Begin)));
    assert!(!is_known(&mut bench, forgotten(2, 1, MergeStep::Begin)));

    assert!(!is_known(&mut bench, forgotten(1, 2, MergeStep::End)));
    assert!(is_known(&mut bench, forgotten(1, 2, MergeStep::Begin)));

    // An earlier backup still had the record.
    for (step, has_message) in [(MergeStep::Begin, false), (MergeStep::End, true)] {
        is_known(&mut bench, delivered(3, step));
        let known = is_known(&mut bench, forgotten(1, 3, MergeStep::Unspecified));
        assert_eq!(known, has_message);
    }
    // A later merge knows the recipients of email 99.
    is_known(&mut bench, forgotten(1, 99, MergeStep::End));
    assert!(is_known(&mut bench, delivered(99, MergeStep::Begin)));
}

#[test]
fn emails_record_their_queue_id_only_while_the_log_is_archived() {
    let mut bench = promoted();
    deliver(&mut bench, 1);
    bench.done(Kind::Archived(archived(0, &[])));
    deliver(&mut bench, 2);
    let of = |(_, message): (u32, Row)| {
        let row = email::find(&bench.db, bench.space, message.email);
        origin(&row.unwrap().unwrap().content)
    };
    let origins: Vec<_> = bench.messages(1, INBOX).into_iter().map(of).collect();
    assert_eq!(origins, [None, Some(id(2))]);
}

#[test]
fn a_queued_message_returns_once_on_hold_and_without_its_settled_recipients() {
    let mut bench = promoted();
    let statuses = [RecipientStatus::Delivered, RecipientStatus::Pending];
    let state = |(recipient, status): (u32, RecipientStatus)| RecipientState {
        recipient,
        status: status.into(),
        record: Some(OutcomeCause::Attempted.into()),
        ..RecipientState::default()
    };
    let message = MergedMessage {
        queue_id: id(1).to_string(),
        recipients: (0..).zip(statuses).map(state).collect(),
        upload_id: "u".into(),
        chunks: 1,
        size: 100,
        ..MergedMessage::default()
    };
    for was_known in [false, true] {
        let chunk = UploadChunkCommand {
            upload_id: "u".into(),
            number: 0,
        };
        bench.apply_with_body(Kind::UploadChunk(chunk), 100);
        let known = is_known(&mut bench, Subject::Message(message.clone()));
        assert_eq!(known, was_known);
        assert_eq!(super::backup::archiving::rows(&bench, spool::CHUNK), 0);
    }
    let stored = spool::recipient_states(&bench.db, bench.space, &id(1)).unwrap();
    // Older replicas drop the field at this level.
    assert!(stored.iter().all(|state| state.record.is_none()));
    let stored: Vec<_> = stored.iter().map(RecipientState::status).collect();
    assert_eq!(stored, statuses);
    let mut letter = Letter::default();
    crate::model::restored::show_hold(&bench.db, bench.space, &id(1), &mut letter).unwrap();
    assert!(letter.remote_held);
}
