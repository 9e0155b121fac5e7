use postino_proto::NEVER_MS;

use super::settling::{deferred, delivered, due, lease, settle, states, story};
use super::*;
use crate::model::quarantine::{self, QuarantineRow};

const KEPT_MS: u64 = 5_000;

fn why(bounce: bool) -> Option<QuarantineState> {
    Some(QuarantineState {
        expires_ms: KEPT_MS,
        bounce,
        ..QuarantineState::default()
    })
}

/// A leased shard with message 1, which has two recipients. These of them are quarantined.
fn quarantined(recipients: &[u32], bounce: bool, release_ms: u64) -> Bench {
    let mut bench = Bench::new();
    let accept = Kind::Accept(AcceptCommand {
        quarantined: vec![QuarantinedRecipients {
            recipients: recipients.to_vec(),
            state: why(bounce),
        }],
        release_ms,
        ..accept_command(1, &[], 2)
    });
    assert_eq!(needed_level(&accept), 10);
    bench.done(Kind::RaiseLevel(RaiseLevelCommand { level: 10 }));
    lease(&mut bench, "q", 0);
    accepted(bench.apply_with_body(accept, 100));
    bench
}

fn changed(answer: Answer) -> u64 {
    match answer {
        Answer::Removed(answer) => answer.recipients,
        answer => panic!("{answer:?}"),
    }
}

fn step(bench: &mut Bench, step: QuarantineStep, recipients: &[u32], time_ms: u64) -> u64 {
    changed(bench.apply(Kind::Quarantine(QuarantineCommand {
        step: step.into(),
        messages: vec![QuarantineChange {
            queue_id: id(1).to_string(),
            recipients: recipients.to_vec(),
        }],
        state: why(false),
        time_ms,
    })))
}

/// The index row, checked against the index by expiry.
fn row(bench: &Bench) -> Option<QuarantineRow> {
    let key = quarantine::key(bench.space, &id(1));
    let row: Option<QuarantineRow> = bench.db.row(Family::Spool, key).unwrap();
    let expiring = quarantine::expired(&bench.db, bench.space, u64::MAX, 9).unwrap();
    assert_eq!(expiring.len(), usize::from(row.is_some()));
    row
}

#[test]
fn the_controls_of_the_queue_skip_a_quarantined_recipient() {
    let mut bench = quarantined(&[0], false, 0);
    assert!(row(&bench).unwrap().queued);
    let letters = vec![RemovedLetter {
        queue_id: id(1).to_string(),
        recipients: Vec::new(),
    }];
    let before = states(&bench, 1)[0].clone();
    for action in [ControlAction::Hold, ControlAction::Release] {
        let control = Kind::ControlRecipients(ControlRecipientsCommand {
            letters: letters.clone(),
            action: action.into(),
            ..ControlRecipientsCommand::default()
        });
        assert_eq!(changed(bench.apply(control)), 1);
    }
    let retry = Kind::Retry(RetryCommand {
        queue_id: id(1).to_string(),
        ..RetryCommand::default()
    });
    bench.done(retry.clone());
    let bounce = false;
    let remove = Kind::RemoveLetters(RemoveLettersCommand { letters, bounce });
    assert_eq!(changed(bench.apply(remove)), 1);
    assert_eq!(bench.refused(retry), RefusalKind::FailedPrecondition);
    assert_eq!(states(&bench, 1)[0], before);
    assert_eq!(due(&bench), [NEVER_MS]);
    assert!(!row(&bench).unwrap().queued);
}

#[test]
fn a_recipient_is_released_once() {
    let mut bench = quarantined(&[0, 1], false, 0);
    assert_eq!(due(&bench), [NEVER_MS]);
    bench.now_ms += 900;
    assert_eq!(step(&mut bench, QuarantineStep::Release, &[1], 0), 1);
    bench.now_ms += 100;
    assert_eq!(step(&mut bench, QuarantineStep::Release, &[1], 0), 0);
    let state = states(&bench, 1)[1].clone();
    assert_eq!((state.released_ms, state.paused_ms), (START_MS + 900, 900));
    assert_eq!(due(&bench), [START_MS + 900]);
    assert_eq!(step(&mut bench, QuarantineStep::Delete, &[0, 1], 0), 1);
    assert_eq!(row(&bench), None);
    bench.done(Kind::Settle(settle(1, 1, &[(1, delivered())])));
    assert_eq!((states(&bench, 1), bench.gone()), (vec![], 100));
}

#[test]
fn expiry_removes_a_recipient_or_has_it_bounced() {
    let end_ms = START_MS + KEPT_MS;
    let mut bench = quarantined(&[0, 1], false, 0);
    assert_eq!(step(&mut bench, QuarantineStep::Expire, &[0, 1], end_ms), 0);
    assert_eq!(
        step(&mut bench, QuarantineStep::Extend, &[0], end_ms + 9),
        1
    );
    assert_eq!(
        step(&mut bench, QuarantineStep::Expire, &[0, 1], end_ms + 1),
        1
    );
    assert_eq!(row(&bench).unwrap().expires_ms, end_ms + 9);
    assert_eq!(
        step(&mut bench, QuarantineStep::Expire, &[0], end_ms + 10),
        1
    );
    assert_eq!((row(&bench), bench.gone()), (None, 100));

    let mut bench = quarantined(&[0, 1], true, 0);
    assert_eq!(
        step(&mut bench, QuarantineStep::Expire, &[0, 1], end_ms + 1),
        2
    );
    assert!(states(&bench, 1).iter().all(|it| it.cancelled));
    assert_eq!((row(&bench), due(&bench)), (None, vec![START_MS]));
}

/// A replica of 0.3.0 writes the same row at level 10.
#[test]
fn the_cause_of_a_bounce_is_stored_from_level_11() {
    use postino_proto::store::v1::{CancelCause, RecipientState, RecipientStatus};
    for (level, cause) in [
        (10, CancelCause::Unspecified),
        (11, CancelCause::QuarantineDeleted),
    ] {
        let mut bench = quarantined(&[0], true, 0);
        bench.done(Kind::RaiseLevel(RaiseLevelCommand { level }));
        assert_eq!(step(&mut bench, QuarantineStep::Delete, &[0], 0), 1);
        let expected = RecipientState {
            status: RecipientStatus::Pending.into(),
            next_attempt_ms: START_MS,
            last_reply: "the message was held for review, and was not released".into(),
            cancelled: true,
            cancel_cause: cause.into(),
            ..RecipientState::default()
        };
        assert_eq!(states(&bench, 1)[0], expected);
    }
}

/// A replica of 0.6.0 writes the same rows at level 13.
#[test]
fn only_a_pending_recipient_keeps_its_delay_and_only_from_level_14() {
    let plain = OutcomeRecord::from(OutcomeCause::Attempted);
    let timed = OutcomeRecord {
        delay: Some(postino_proto::mail::v1::Delay::since(START_MS)),
        ..plain.clone()
    };
    for (level, pending) in [(13, &plain), (14, &timed)] {
        let mut bench = quarantined(&[0], false, 0);
        bench.done(Kind::RaiseLevel(RaiseLevelCommand { level }));
        for (outcome, expected) in [(deferred(START_MS + 1), pending), (delivered(), &plain)] {
            let mut command = settle(1, 1, &[(1, outcome)]);
            command.letters[0].recipients[0].record = Some(timed.clone());
            bench.done(Kind::Settle(command));
            assert_eq!(states(&bench, 1)[1].record.as_ref(), Some(expected));
        }
        let ends = story(&bench, 1).into_iter().flat_map(|row| row.ends);
        let records = Vec::from_iter(ends.map(|end| end.record));
        assert_eq!(records, [Some(plain.clone()), Some(plain.clone())]);
    }
}

/// A replica of 0.4.0 writes the same rows at level 11.
#[test]
fn outcome_records_are_stored_from_level_12() {
    use OutcomeCause::{
        Attempted, QuarantineDeleted, QuarantineExpired, RemovedByOperator, Untried,
    };
    for level in [11, 12] {
        let stored = |cause: OutcomeCause| (level == 12).then(|| OutcomeRecord::from(cause));
        let start = || {
            let mut bench = quarantined(&[0], false, 0);
            bench.done(Kind::RaiseLevel(RaiseLevelCommand { level }));
            bench
        };
        let history = |bench: &Bench| {
            let ends = story(bench, 1).into_iter().flat_map(|row| row.ends);
            Vec::from_iter(ends.map(|end| end.record))
        };

        let mut bench = start();
        let mut command = settle(1, 1, &[(1, deferred(START_MS + 1))]);
        command.letters[0].recipients[0].record = Some(Untried.into());
        bench.done(Kind::Settle(command));
        assert_eq!(states(&bench, 1)[1].record, stored(Untried));
        // An older queue sends no record, and the earlier one must not stay.
        bench.done(Kind::Settle(settle(1, 1, &[(1, deferred(START_MS + 2))])));
        step(&mut bench, QuarantineStep::Expire, &[0], u64::MAX);
        bench.apply(Kind::RemoveLetters(RemoveLettersCommand {
            letters: vec![RemovedLetter {
                queue_id: id(1).to_string(),
                recipients: Vec::new(),
            }],
            bounce: false,
        }));
        let expected = [
            stored(Untried),
            None,
            stored(QuarantineExpired),
            stored(RemovedByOperator),
        ];
        assert_eq!(history(&bench), expected);

        let mut bench = start();
        step(&mut bench, QuarantineStep::Delete, &[0], 0);
        let sent = RecipientState {
            recipient: 1,
            status: RecipientStatus::Delivered.into(),
            record: Some(Attempted.into()),
            ..RecipientState::default()
        };
        merge(&mut bench, MergeStep::End, &[sent]);
        assert_eq!(
            history(&bench),
            [stored(QuarantineDeleted), stored(Attempted)]
        );
    }
}

#[test]
fn a_scheduled_message_keeps_its_time_and_can_be_canceled() {
    let release_ms = START_MS + 60_000;
    let mut bench = quarantined(&[0, 1], true, release_ms);
    assert_eq!(row(&bench).unwrap().expires_ms, release_ms + KEPT_MS);
    step(&mut bench, QuarantineStep::Release, &[0], 0);
    assert_eq!(due(&bench), [release_ms]);
    bench.done(Kind::EndSchedule(EndScheduleCommand {
        queue_id: id(1).to_string(),
        cancel: true,
    }));
    assert_eq!((row(&bench), bench.gone()), (None, 100));
}

#[test]
fn an_attempt_that_began_before_counts_only_if_it_is_final() {
    let mut bench = quarantined(&[], false, 0);
    assert_eq!(step(&mut bench, QuarantineStep::Enter, &[0, 1], 0), 2);
    bench.done(Kind::Settle(settle(1, 1, &[(0, deferred(START_MS + 9))])));
    assert_eq!(due(&bench), [NEVER_MS]);
    let both = [(0, delivered()), (1, delivered())];
    bench.done(Kind::Settle(settle(1, 1, &both)));
    assert_eq!((row(&bench), bench.gone()), (None, 100));
}

fn merge(bench: &mut Bench, step: MergeStep, recipients: &[RecipientState]) -> MergeAnswer {
    let subject = Some(merge_command::Subject::Outcomes(MergedOutcomes {
        queue_id: id(1).to_string(),
        step: step.into(),
        recipients: recipients.to_vec(),
    }));
    let command = Kind::Merge(MergeCommand { subject });
    assert_eq!(needed_level(&command), 11);
    match bench.apply(command) {
        Answer::Merged(answer) => answer,
        answer => panic!("{answer:?}"),
    }
}

#[test]
fn a_merge_holds_quarantines_and_settles_pending_recipients() {
    let mut bench = quarantined(&[0], false, 0);
    bench.done(Kind::RaiseLevel(RaiseLevelCommand { level: 11 }));
    let sent = [0, 1].map(|recipient| RecipientState {
        recipient,
        status: RecipientStatus::Delivered.into(),
        last_reply: "250 ok".into(),
        last_remote: "mx.far.test".into(),
        ..RecipientState::default()
    });
    let stopped = [RecipientState {
        recipient: 1,
        status: RecipientStatus::Pending.into(),
        quarantine: why(false),
        ..RecipientState::default()
    }];
    assert_eq!(merge(&mut bench, MergeStep::End, &stopped).known, [false]);
    assert!(!row(&bench).unwrap().queued);

    // A release during the merge starts no delivery.
    merge(&mut bench, MergeStep::Begin, &sent[..1]);
    assert_eq!(step(&mut bench, QuarantineStep::Release, &[0], 0), 1);
    assert_eq!(due(&bench), [NEVER_MS]);

    assert_eq!(merge(&mut bench, MergeStep::End, &sent[..1]).known, [false]);
    let answer = merge(&mut bench, MergeStep::End, &sent);
    assert_eq!(answer.known, [true, false]);
    assert_eq!((row(&bench), states(&bench, 1)), (None, vec![]));
    let history = merge(&mut bench, MergeStep::Unspecified, &[]).recipients;
    let decode = |state: Bytes| RecipientState::decode(state).unwrap();
    assert_eq!(Vec::from_iter(history.into_iter().map(decode)), sent);
}
