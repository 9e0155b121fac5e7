//! Script changes, and deliveries that follow a plan.

use postino_proto::sieve::MAX_SCRIPTS;
use postino_proto::store::v1::script_change::Change;
use postino_proto::store::v1::script_refusal::Reason;

use super::*;
use crate::apply::mailboxes::filter::MAX_RECORDS;
use crate::apply::tests::mailboxes::recovery;
use crate::model::{sieve, spool};

fn bench() -> Bench {
    let mut bench = Bench::new();
    bench.done(Kind::RaiseLevel(RaiseLevelCommand { level: 8 }));
    bench
}

fn put(name: &str) -> Change {
    Change::Put(PutScript {
        script: Some(ScriptKey::named(name)),
        source: format!("# {name}").into(),
        create_only: false,
    })
}

/// The new set of account 1, or the reason and index of the refused change.
fn change(
    bench: &mut Bench,
    changes: Vec<Change>,
    if_version: Option<u64>,
) -> Result<ScriptSet, (Reason, u32)> {
    let changes = changes.into_iter().map(Into::into).collect();
    let command = ChangeScriptsCommand {
        account: 1,
        changes,
        if_version,
    };
    let Answer::Scripts(answer) = bench.apply(Kind::ChangeScripts(command)) else {
        panic!("no answer about scripts");
    };
    match answer.refusal {
        Some(refusal) => Err((refusal.reason(), refusal.change)),
        None => Ok(answer.set.unwrap()),
    }
}

/// A message of 100 bytes for account 1.
fn planned(number: u64, plan: FilterPlan) -> AcceptCommand {
    let mut command = accept_command(number, &[(0, 1)], 1);
    command.local[0].destination = Some(Destination {
        plan: Some(plan),
        ..Destination::default()
    });
    command
}

fn copy(mailbox: &str) -> PlannedCopy {
    PlannedCopy {
        mailbox: mailbox.into(),
        ..PlannedCopy::default()
    }
}

fn deliver(bench: &mut Bench, command: AcceptCommand, body: u64) -> DeliverResult {
    match bench.apply_with_body(delivery(command), body) {
        Answer::Delivered(mut delivered) => delivered.results.remove(0),
        answer => panic!("{answer:?}"),
    }
}

fn queued(bench: &Bench) -> usize {
    let all = spool::letters(bench.space);
    bench
        .db
        .page(Family::Spool, &all, usize::MAX)
        .unwrap()
        .len()
}

#[test]
fn changes_are_made_all_or_none() {
    let mut bench = bench();
    let (a, b) = (ScriptKey::named("a"), ScriptKey::named("b"));
    let first = vec![put("b"), put("a"), Change::Activate(b.clone())];
    let set = change(&mut bench, first, Some(0)).unwrap();
    assert_eq!((set.version, set.active, set.scripts[0].id), (1, 1, 2));
    let rename = |to: &str| {
        Change::Rename(RenameScript {
            script: Some(b.clone()),
            new_name: to.into(),
        })
    };
    let many = (0..MAX_SCRIPTS).map(|n| put(&n.to_string())).collect();
    for (changes, version, refused) in [
        (vec![put("c")], Some(0), (Reason::VersionMismatch, 0)),
        (
            vec![put("c"), Change::Delete(b.clone())],
            None,
            (Reason::Active, 1),
        ),
        (vec![rename("a")], None, (Reason::AlreadyExists, 0)),
        (
            vec![Change::Activate(ScriptKey::with_id(9))],
            None,
            (Reason::NotFound, 0),
        ),
        (many, None, (Reason::TooMany, 62)),
    ] {
        assert_eq!(change(&mut bench, changes, version), Err(refused));
    }
    assert_eq!(
        change(&mut bench, vec![Change::Activate(b.clone())], None),
        Ok(set)
    );
    let set = change(
        &mut bench,
        vec![Change::Delete(a), rename("a"), put("b")],
        None,
    )
    .unwrap();
    let ids: Vec<_> = set
        .scripts
        .iter()
        .map(|it| (it.name.as_str(), it.id))
        .collect();
    assert_eq!((ids, set.active), (vec![("a", 1), ("b", 3)], 1));
    assert_eq!(
        sieve::find_source(&bench.db, bench.space, 1, 1).unwrap(),
        "# b"
    );
    assert!(sieve::find_source(&bench.db, bench.space, 1, 2).is_err());
}

#[test]
fn a_missing_or_outdated_plan_leaves_the_recipient_in_the_queue() {
    let mut bench = bench();
    change(
        &mut bench,
        vec![put("a"), Change::Activate(ScriptKey::named("a"))],
        None,
    )
    .unwrap();
    let plan = |version| FilterPlan {
        version,
        copies: vec![copy("")],
        ..FilterPlan::default()
    };
    let mut filed = |command| accepted(bench.apply_with_body(Kind::Accept(command), 100)).filed;
    assert!(!filed(accept_command(1, &[(0, 1)], 1)));
    assert!(!filed(planned(2, plan(0))));
    assert!(filed(planned(3, plan(1))));
    assert_eq!((queued(&bench), bench.messages(1, INBOX).len()), (2, 1));
}

#[test]
fn a_repeated_delivery_stores_and_sends_nothing_twice() {
    let mut bench = bench();
    let command = |try_number: u64| {
        let message = |number, offset, length| PlannedMessage {
            queue_id: id(10 * try_number + number).to_string(),
            recipients: 1,
            offset,
            length,
            ..PlannedMessage::default()
        };
        let created = PlannedCopy {
            create: true,
            system_flags: 1,
            keywords: vec!["k".into()],
            ..copy("A/B")
        };
        let plan = FilterPlan {
            copies: vec![copy(""), created, copy("missing"), copy("INBOX")],
            messages: vec![message(1, 0, 0), message(2, 100, 30)],
            mailbox_limit: 100,
            ..FilterPlan::default()
        };
        planned(1, plan)
    };
    let first = deliver(&mut bench, command(1), 130);
    let again = deliver(&mut bench, command(2), 130);
    assert_eq!(
        (first.status(), again.status()),
        (DeliverStatus::Filed, DeliverStatus::Duplicate)
    );
    assert_eq!(first.filter, again.filter);
    assert_eq!(first.filter.unwrap().mailboxes, ["INBOX", "A/B"]);
    let created = bench.named(1, "A/B").unwrap();
    assert_eq!(bench.messages(1, created)[0].1.system_flags, 1);
    for mailbox in [INBOX, created] {
        assert_eq!(bench.messages(1, mailbox).len(), 1);
        bench.check_counts(1, mailbox);
    }
    assert_eq!((queued(&bench), bench.gone()), (2, 130));

    // The body goes with the last of its four users.
    for mailbox in [INBOX, created] {
        let uids = vec![range(1, 1)];
        let expunge = ExpungeCommand {
            account: 1,
            mailbox,
            uids,
            ignore_deleted_flag: true,
            limit: 9,
            copied: None,
        };
        bench.apply(Kind::Expunge(expunge));
    }
    for (number, gone) in [(12, 130), (11, 260)] {
        let letters = vec![RemovedLetter {
            queue_id: id(number).to_string(),
            recipients: Vec::new(),
        }];
        bench.apply(Kind::RemoveLetters(RemoveLettersCommand {
            letters,
            bounce: false,
        }));
        assert_eq!(bench.gone(), gone);
    }
    assert_eq!(bench.emails(), 0);
}

/// Two copies and a redirect with one new header of 20 bytes, and a copy with the old one.
fn editing() -> FilterPlan {
    let edited = |name: &str| PlannedCopy {
        create: true,
        edit: 1,
        ..copy(name)
    };
    FilterPlan {
        copies: vec![edited("A"), copy(""), edited("B")],
        messages: vec![PlannedMessage {
            queue_id: id(11).to_string(),
            recipients: 1,
            edit: 1,
            ..PlannedMessage::default()
        }],
        edits: vec![PlannedEdit {
            offset: 100,
            length: 20,
            replaced: 30,
            email: "edited".into(),
            email_size: 90,
        }],
        mailbox_limit: 100,
        ..FilterPlan::default()
    }
}

#[test]
fn an_edited_body_outlives_the_accepted_one() {
    for is_spooled in [false, true] {
        let mut bench = bench();
        bench.done(Kind::RaiseLevel(RaiseLevelCommand { level: 9 }));
        let (mut command, mut own) = (planned(1, editing()), 120);
        if is_spooled {
            bench.apply_with_body(accept(1, &[], 1), 100);
            let mut plan = editing();
            (plan.edits[0].offset, own) = (0, 20);
            command = planned(1, plan);
        }
        let Kind::Deliver(mut command) = delivery(command) else {
            panic!("not a delivery");
        };
        if is_spooled {
            command.body = Some(BodySource {
                spooled_queue_id: id(1).to_string(),
                ..BodySource::default()
            });
        }
        bench.apply_with_body(Kind::Deliver(command), own);
        let letter: Option<spool::LetterRow> = bench
            .db
            .row(Family::Spool, spool::letter(bench.space, &id(11)))
            .unwrap();
        let letter = letter.unwrap();
        let ranges: Vec<_> = letter
            .body
            .iter()
            .map(|it| (it.offset, it.length))
            .collect();
        assert_eq!(ranges, [(own - 20, 20), (30, 70)]);
        assert_eq!(
            (letter.size, &letter.email[..], bench.emails()),
            (90, &b"edited"[..], 2)
        );

        let remove = |number| RemovedLetter {
            queue_id: id(number).to_string(),
            recipients: Vec::new(),
        };
        let (letters, bounce) = (vec![remove(1), remove(11)], false);
        bench.apply(Kind::RemoveLetters(RemoveLettersCommand {
            letters,
            bounce,
        }));
        for (name, size, gone) in [("INBOX", None, 0), ("A", Some(90), 0), ("B", Some(90), 120)] {
            let mailbox = bench.named(1, name).unwrap();
            assert!(size.is_none_or(|size| bench.messages(1, mailbox)[0].1.size == size));
            bench.apply(Kind::Expunge(ExpungeCommand {
                account: 1,
                mailbox,
                uids: vec![range(1, 1)],
                ignore_deleted_flag: true,
                limit: 9,
                copied: None,
            }));
            bench.done(recovery::PURGE);
            assert_eq!(bench.gone(), gone, "{name}, spooled: {is_spooled}");
        }
    }
}

#[test]
fn edits_need_level_9_and_keep_their_encoding() {
    let command = planned(1, editing());
    for kind in [Kind::Accept(command.clone()), delivery(command.clone())] {
        assert_eq!(needed_level(&kind), 9);
    }
    let mut bench = bench();
    let early = bench.apply_with_body(delivery(command.clone()), 120);
    assert!(matches!(early, Answer::Refused(_)), "{early:?}");
    bench.done(Kind::RaiseLevel(RaiseLevelCommand { level: 9 }));
    deliver(&mut bench, command, 120);
    // The original, and the edited one that two mailboxes share.
    assert_eq!(bench.emails(), 2);
    let mut plan = editing();
    plan.copies.truncate(1);
    plan.messages[0].queue_id.clear();
    let golden = b"\x12\x07\x0a\x01A\x10\x01\x30\x01\x1a\x04\x18\x01\x30\x01\x38\x64\
        \x42\x10\x08\x64\x10\x14\x18\x1e\x22\x06edited\x28\x5a";
    assert_eq!(prost::Message::encode_to_vec(&plan), golden);
}

#[test]
fn a_discarded_or_rejected_message_leaves_no_body() {
    let mut bench = bench();
    let discard = Kind::Accept(planned(1, FilterPlan::default()));
    assert!(accepted(bench.apply_with_body(discard, 100)).filed);
    for _ in 0..2 {
        let reject = FilterPlan {
            rejection: "no".into(),
            ..FilterPlan::default()
        };
        let result = deliver(&mut bench, planned(2, reject), 100);
        assert_eq!(result.status(), DeliverStatus::NoAccount);
        assert_eq!(result.filter.unwrap().rejection, "no");
    }
    assert_eq!((bench.gone(), bench.emails(), queued(&bench)), (300, 0, 0));
}

#[test]
fn only_the_first_copy_may_exceed_the_quota() {
    let mut bench = bench();
    let stored = |number| {
        let copies = vec![copy("Junk"), copy("")];
        let plan = FilterPlan {
            copies,
            ..FilterPlan::default()
        };
        deliver(&mut bench, planned(number, plan), 100)
            .filter
            .unwrap()
            .mailboxes
            .len()
    };
    // The quota holds eight copies.
    assert_eq!([1, 2, 3, 4, 5].map(stored), [2, 2, 2, 2, 1]);
}

fn recording(keys: std::ops::Range<u32>, ttl_ms: u64) -> FilterPlan {
    let check = |key: u32| RecordCheck {
        key: key.to_be_bytes().to_vec().into(),
        seen: false,
        ttl_ms,
    };
    FilterPlan {
        checks: keys.map(check).collect(),
        ..FilterPlan::default()
    }
}

#[test]
fn of_two_plans_that_saw_no_record_the_second_is_stale() {
    let mut bench = bench();
    let mut status = |number, later_ms| {
        bench.now_ms += later_ms;
        deliver(&mut bench, planned(number, recording(0..1, 60_000)), 100).status()
    };
    assert_eq!(status(1, 0), DeliverStatus::Filed);
    assert_eq!(status(2, 0), DeliverStatus::Unspecified);
    assert_eq!(status(2, 60_000), DeliverStatus::Filed);
}

#[test]
fn records_are_bounded() {
    let mut bench = bench();
    for number in 0..=MAX_RECORDS / 100 {
        let plan = recording(number * 100..(number + 1) * 100, 86_400_000);
        deliver(&mut bench, planned(number.into(), plan), 100);
    }
    assert_eq!(
        bench.account(1).unwrap().sieve.unwrap().records,
        MAX_RECORDS
    );
    let has = |key: u32| sieve::find_record(&bench.db, bench.space, 1, &key.to_be_bytes()).unwrap();
    assert!(has(99).is_none() && has(100).is_some());
}
