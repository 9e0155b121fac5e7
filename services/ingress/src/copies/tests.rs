use std::collections::BTreeMap;

use postino_proto::mail::v1::{
    AuthorGrant, Edits, Envelope, Hop, LocalTarget, Notify, Origin, Path, Screening,
};
use postino_proto::passage::Verdict;
use postino_rules::Decision as Ruling;

use super::*;

const SPAM: Facts = Facts {
    verdict: Verdict::Spam,
    sender: postino_proto::passage::Sender::Plausible,
};

fn mailbox(account: u64) -> Target {
    Target {
        address: format!("u{account}@a.test"),
        local: Some(LocalTarget { account, shard: 1 }),
        ..Target::default()
    }
}

fn far(number: u64) -> Target {
    Target {
        address: format!("far{number}@far.test"),
        ..Target::default()
    }
}

fn forwarded_by(account: u64, no_copy: bool, mut target: Target) -> Target {
    let hops = vec![Hop {
        address: mailbox(account).address,
        principal: account,
        shard: 1,
        no_copy,
    }];
    target.paths = vec![Path {
        hops,
        waived: Vec::new(),
    }];
    target
}

/// The sender of each copy names its recipient.
fn decide_alone(facts: Facts, recipient: &str, is_aligned: bool, targets: Vec<Target>) -> Decided {
    let exit = Exit {
        forward_path: format!("srs-{recipient}"),
        aligned: is_aligned.then(|| "a.test".parse().expect("a domain")),
    };
    let named = |target| Target {
        original: recipient.to_owned(),
        ..target
    };
    let targets = targets.into_iter().map(|it| (named(it), exit.clone()));
    Decided::of(facts, &Overrides::default(), targets.collect())
}

const PLAIN: Arrival<'static> = Arrival {
    quarantine: None,
    discarded_for: None,
    is_header_whole: true,
};
const NO_RULES: Option<fn(&mut Envelope) -> Ruling> = None;

/// What the stored envelope says about a copy, the mildest first.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Stored {
    Sent,
    Edited,
    Quarantined(String),
    Bounced(String),
    Dropped(String),
}

fn stored(envelope: &Envelope, to: &Target) -> Stored {
    let Some(it) = envelope.treatment_of(to) else {
        return Stored::Sent;
    };
    match it.kind() {
        TreatmentKind::Edit => Stored::Edited,
        TreatmentKind::Quarantine => Stored::Quarantined(it.reason.clone()),
        TreatmentKind::Bounce => Stored::Bounced(format!("{} {}", it.status, it.reason)),
        TreatmentKind::Drop => Stored::Dropped(it.reason.clone()),
        other => panic!("{other:?}"),
    }
}

fn merged(recipients: Vec<Decided>) -> Result<(Envelope, Copies), Reply> {
    let mut copies = merge(recipients)?;
    let envelope = Envelope {
        reverse_path: "sender@far.test".to_owned(),
        recipients: std::mem::take(&mut copies.targets),
        ..Envelope::default()
    };
    Ok((envelope, copies))
}

/// By address, what happens to the copy, and with which SRS sender it leaves.
fn outcomes(recipients: Vec<Decided>) -> Result<BTreeMap<String, (Stored, String)>, Reply> {
    let (envelope, copies) = merged(recipients)?;
    let mut envelope = decide(envelope, copies, PLAIN, NO_RULES).envelope;
    envelope.reverse_path.clear();
    envelope.lift_overrides();
    let mut found = BTreeMap::new();
    for to in &envelope.recipients {
        let result = stored(&envelope, to);
        let leaves = to.local.is_none() && matches!(result, Stored::Sent | Stored::Quarantined(_));
        let sender = leaves.then(|| envelope.sender_for([to]));
        let outcome = (result, sender.unwrap_or_default().to_owned());
        assert_eq!(found.insert(to.address.clone(), outcome), None);
    }
    Ok(found)
}

/// A rule that gives every copy this treatment. An edit tags the subject.
fn rule(kind: TreatmentKind) -> impl FnOnce(&mut Envelope) -> Ruling {
    move |envelope: &mut Envelope| {
        let edits = Edits {
            tags: vec!["[T]".to_owned()],
            ..Edits::default()
        };
        let flow = envelope.flow.get_or_insert_default();
        let treatment = flow.add_treatment(Treatment {
            kind: kind.into(),
            reason: "rule".to_owned(),
            edits: (kind == TreatmentKind::Edit).then_some(edits),
            ..Treatment::default()
        });
        for to in &mut envelope.recipients {
            to.treatment = treatment;
        }
        Ruling::default()
    }
}

fn refused(kind: TreatmentKind, target: Target) -> Decided {
    let reply = Reply::new(550, EnhancedStatus::permanent(7, 1), "no");
    Decided::refused(target, kind, reply)
}

#[test]
fn each_copy_follows_the_table_of_decisions() {
    use TreatmentKind::{Bounce, Drop, Edit, Quarantine};
    let virus = Arrival {
        quarantine: Some("virus"),
        ..PLAIN
    };
    let report = Arrival {
        discarded_for: Some(1),
        ..PLAIN
    };
    let both = Arrival {
        discarded_for: Some(1),
        ..virus
    };
    let cut = Arrival {
        is_header_whole: false,
        ..PLAIN
    };
    let (sent, edited) = (&Stored::Sent, &Stored::Edited);
    let [as_spam, by_check, by_rule] =
        &[Stop::Spam.reason(), "virus", "rule"].map(|it| Stored::Quarantined(it.to_owned()));
    let bounced = &Stored::Bounced(" rule".to_owned());
    let dropped = &Stored::Dropped("rule".to_owned());
    let reason = "the report is recorded as an event, and the account discards reports";
    let discarded = &Stored::Dropped(reason.to_owned());
    // The columns are a mailbox, a forwarded copy, and forwarded spam that nobody else has.
    let table = [
        (PLAIN, None, [sent, sent, as_spam]),
        (PLAIN, Some(Edit), [sent, edited, as_spam]),
        (cut, Some(Edit), [edited, edited, as_spam]),
        (PLAIN, Some(Quarantine), [by_rule, by_rule, as_spam]),
        (PLAIN, Some(Bounce), [bounced; 3]),
        (virus, None, [by_check; 3]),
        (virus, Some(Edit), [by_check; 3]),
        (virus, Some(Quarantine), [by_check; 3]),
        (virus, Some(Bounce), [bounced; 3]),
        (virus, Some(Drop), [dropped; 3]),
        (report, None, [discarded, sent, as_spam]),
        (report, Some(Bounce), [discarded, bounced, bounced]),
        (both, None, [discarded, by_check, by_check]),
    ];
    for (row, (arrival, kind, expected)) in table.into_iter().enumerate() {
        let (envelope, copies) = merged(vec![
            refused(Bounce, far(3)),
            refused(Drop, far(4)),
            decide_alone(Facts::default(), "a@", false, vec![mailbox(1), far(1)]),
            decide_alone(SPAM, "b@", false, vec![far(2)]),
        ])
        .expect("accepted");
        let decision = decide(envelope, copies, arrival, kind.map(rule));
        let envelope = &decision.envelope;
        let found = Vec::from_iter(envelope.recipients.iter().map(|it| stored(envelope, it)));
        assert_eq!(Vec::from_iter(&found[..3]), expected, "row {row}");
        // Nothing overrides a refusal by routing.
        let ended = [
            Stored::Bounced("5.7.1 no".into()),
            Stored::Dropped("no".into()),
        ];
        assert_eq!(found[3..], ended, "row {row}");
        let is_edited_now = kind == Some(Edit) && found[0] == Stored::Sent;
        assert_eq!(decision.local_edits.is_some(), is_edited_now, "row {row}");
    }
}

#[test]
fn only_a_plausible_sender_of_clean_mail_learns_of_success() {
    for (spam, may_be_forged, sender, expected) in [
        (false, false, "a@far.test", true),
        (true, false, "a@far.test", false),
        (false, true, "a@far.test", false),
        (false, false, "", false),
    ] {
        let mut asking = forwarded_by(2, false, mailbox(1));
        asking.notify.get_or_insert_default().success = true;
        let envelope = Envelope {
            reverse_path: sender.to_owned(),
            recipients: vec![asking],
            spam,
            screening: Some(Screening {
                may_be_forged,
                dmarc_failed: false,
            }),
            ..Envelope::default()
        };
        let envelope = decide(envelope, Copies::default(), PLAIN, NO_RULES).envelope;
        assert_eq!(envelope.recipients[0].notified().success, expected);
        assert!(envelope.flow.is_none() && envelope.recipients[0].paths.is_empty());
    }
}

#[test]
fn a_copy_serves_a_legal_hold_but_a_sent_copy_does_not() {
    let mut first = mailbox(1);
    first.held = Vec::from_iter((1..4).map(|account| LocalTarget { account, shard: 1 }));
    let only = decide_alone(Facts::default(), "a@", false, vec![first]);
    let (mut envelope, copies) = merged(vec![only]).expect("accepted");
    envelope.recipients.push(mailbox(2));
    envelope.origin = Some(Origin {
        grant: Some(AuthorGrant {
            owner: 2,
            ..AuthorGrant::default()
        }),
        ..Origin::default()
    });
    let decision = decide(envelope, copies, PLAIN, NO_RULES);
    assert_eq!(Vec::from_iter(decision.held.into_keys()), [2, 3]);
}

#[test]
fn a_quarantine_is_milder_than_a_bounce_and_that_than_a_drop() {
    let ascending = [
        decide_alone(Facts::default(), "a@", false, vec![far(1)]),
        decide_alone(SPAM, "b@", false, vec![far(1)]),
        refused(TreatmentKind::Bounce, far(1)),
        refused(TreatmentKind::Drop, far(1)),
    ];
    let beside = |mut all: Vec<Decided>| {
        all.push(decide_alone(
            Facts::default(),
            "z@",
            false,
            vec![mailbox(9)],
        ));
        outcomes(all).expect("accepted")
    };
    for pair in ascending.windows(2) {
        let expected = beside(pair[..1].to_vec());
        assert_eq!(beside(pair.to_vec()), expected);
        assert_eq!(beside(pair.iter().rev().cloned().collect()), expected);
    }
}

#[test]
fn refused_copies_follow_the_table_of_rejected_mail() {
    let discarded = |stop: Stop| Stored::Dropped(stop.reason().to_owned());
    let quarantined = Stored::Quarantined(Stop::Spam.reason().to_owned());
    let (clean, kept) = (Facts::default(), forwarded_by(2, true, far(1)));
    for (facts, recipient, is_aligned, target, expected) in [
        (SPAM, "old@", false, far(1), quarantined),
        (SPAM, "old@", true, far(1), discarded(Stop::Spam)),
        (SPAM, "u2@", false, kept.clone(), discarded(Stop::Spam)),
        (clean, "u2@", true, kept.clone(), discarded(Stop::Spoofed)),
        (
            clean,
            "far1@far.test",
            true,
            far(1),
            discarded(Stop::Spoofed),
        ),
    ] {
        let is_kept = target == kept;
        let refused = decide_alone(facts, recipient, is_aligned, vec![target]);
        let alone = outcomes(vec![refused.clone()]).expect_err(recipient);
        assert_eq!(alone.code(), 550);
        let bob = decide_alone(facts, "u1@", is_aligned, vec![mailbox(1)]);
        let found = outcomes(vec![refused, bob]).expect("accepted");
        assert_eq!(found["u1@a.test"].0, Stored::Sent);
        assert_eq!(found["far1@far.test"].0, expected, "{recipient}");
        assert_eq!(found.contains_key("u2@a.test"), is_kept, "{recipient}");
    }
}

#[test]
fn spam_for_a_relay_domain_is_passed_on_once_with_its_sender() {
    let relayed = decide_alone(SPAM, "far1@far.test", false, vec![far(1)]);
    let found = outcomes(vec![relayed.clone(), relayed]).expect("accepted");
    let expected = [("far1@far.test".to_owned(), (Stored::Sent, String::new()))];
    assert_eq!(found, expected.into());
}

#[test]
fn a_repeated_target_keeps_what_either_recipient_asked_for() {
    let mut asking = mailbox(1);
    asking.notify = Some(Notify {
        success: true,
        ..Notify::default()
    });
    let both = [("a", mailbox(1)), ("b", asking)];
    let both = both.map(|(name, target)| decide_alone(Facts::default(), name, false, vec![target]));
    let targets = merge(both.into()).expect("accepted").targets;
    let notify = targets[0].notified();
    assert!(notify.success && notify.failure && notify.delay);
    assert_eq!((targets.len(), targets[0].original.as_str()), (1, "b"));
}

/// A recipient of any kind. Few accounts and addresses exist, so recipients share targets.
fn draw(random: &mut fastrand::Rng, facts: Facts, number: usize) -> Decided {
    let (account, mut outside) = (random.u64(1..4), far(random.u64(..3)));
    if random.u8(..5) == 0 {
        outside.overrides.get_or_insert_default().allowed = true;
    }
    let mut name = format!("r{number}@");
    let targets = match random.u8(..6) {
        0 => vec![mailbox(account)],
        1 => vec![outside],
        2 => vec![outside, mailbox(account)],
        3 => vec![mailbox(account), forwarded_by(account, false, outside)],
        4 => vec![forwarded_by(account, true, outside)],
        _ => {
            name.clone_from(&outside.address);
            vec![outside]
        }
    };
    decide_alone(facts, &name, random.u8(..4) == 0, targets)
}

#[test]
fn each_target_gets_the_mildest_of_its_single_outcomes_in_any_order() {
    let bystander = || decide_alone(Facts::default(), "z@", false, vec![mailbox(9)]);
    for seed in 0..500 {
        let mut random = fastrand::Rng::with_seed(seed);
        let facts = Facts {
            verdict: [Verdict::Clean, Verdict::Junk, Verdict::Spam][random.usize(..3)],
            ..Facts::default()
        };
        let count = random.usize(1..7);
        let mut all = Vec::from_iter((0..count).map(|it| draw(&mut random, facts, it)));
        let is_refused = all.iter().all(|it| outcomes(vec![it.clone()]).is_err());
        let mut expected = BTreeMap::new();
        for one in &all {
            let beside = outcomes(vec![one.clone(), bystander()]).expect("accepted");
            let is_as_alone = |(to, outcome): (String, _)| beside.get(&to) == Some(&outcome);
            let mut alone = outcomes(vec![one.clone()]).into_iter().flatten();
            assert!(alone.all(is_as_alone), "seed {seed}");
            for (address, outcome) in beside {
                let known = expected.entry(address).or_insert_with(|| outcome.clone());
                *known = outcome.min(known.clone());
            }
        }
        expected.remove("u9@a.test");
        random.shuffle(&mut all);
        let Ok(joint) = outcomes(all) else {
            assert!(is_refused, "seed {seed}");
            continue;
        };
        assert_eq!((is_refused, joint), (false, expected), "seed {seed}");
    }
}
