use std::collections::BTreeMap;

use postino_proto::mail::v1::{Envelope, Hop, LocalTarget, Notify, Path};
use postino_proto::passage::Verdict;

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
fn decide(facts: Facts, recipient: &str, is_aligned: bool, targets: Vec<Target>) -> Decided {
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

/// By address, what happens to the copy, and with which sender it leaves.
fn outcomes(recipients: Vec<Decided>) -> Result<BTreeMap<String, (Handling, String)>, Reply> {
    let copies = merge(recipients)?;
    let mut envelope = Envelope {
        recipients: copies.targets,
        ..Envelope::default()
    };
    envelope.lift_overrides();
    let mut found = BTreeMap::new();
    for to in &envelope.recipients {
        let handling = match copies.quarantined.contains(&to.address) {
            true => Handling::Quarantined,
            false => Handling::Sent,
        };
        let sender = to.local.is_none().then(|| envelope.sender_for([to]));
        let outcome = (handling, sender.unwrap_or_default().to_owned());
        assert_eq!(found.insert(to.address.clone(), outcome), None);
    }
    for (handling, to) in copies.ended {
        assert_eq!(found.insert(to.address, (handling, String::new())), None);
    }
    Ok(found)
}

#[test]
fn refused_copies_follow_the_table_of_rejected_mail() {
    let discarded = |stop: Stop| Handling::Discarded {
        reason: stop.reason().to_owned(),
    };
    let (clean, kept) = (Facts::default(), forwarded_by(2, true, far(1)));
    for (facts, recipient, is_aligned, target, expected) in [
        (SPAM, "old@", false, far(1), Handling::Quarantined),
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
        let refused = decide(facts, recipient, is_aligned, vec![target]);
        let alone = outcomes(vec![refused.clone()]).expect_err(recipient);
        assert_eq!(alone.code(), 550);
        let bob = decide(facts, "u1@", is_aligned, vec![mailbox(1)]);
        let found = outcomes(vec![refused, bob]).expect("accepted");
        assert_eq!(found["u1@a.test"].0, Handling::Sent);
        assert_eq!(found["far1@far.test"].0, expected, "{recipient}");
        assert_eq!(found.contains_key("u2@a.test"), is_kept, "{recipient}");
    }
}

#[test]
fn spam_for_a_relay_domain_is_passed_on_once_with_its_sender() {
    let relayed = decide(SPAM, "far1@far.test", false, vec![far(1)]);
    let found = outcomes(vec![relayed.clone(), relayed]).expect("accepted");
    let expected = [("far1@far.test".to_owned(), (Handling::Sent, String::new()))];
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
    let both = both.map(|(name, target)| decide(Facts::default(), name, false, vec![target]));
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
    decide(facts, &name, random.u8(..4) == 0, targets)
}

#[test]
fn each_target_gets_the_mildest_of_its_single_outcomes_in_any_order() {
    let bystander = || decide(Facts::default(), "z@", false, vec![mailbox(9)]);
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
