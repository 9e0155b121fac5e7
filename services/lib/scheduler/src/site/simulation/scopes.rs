//! Undeliverable mail never harms deliverable mail.

use super::*;

const OF_RECIPIENTS: [Manner; 5] = [
    (Kind::Rate, Scope::Recipient),
    (Kind::Rate, Scope::Message),
    (Kind::Closing, Scope::Recipient),
    (Kind::Closing, Scope::Message),
    (Kind::Dropped, Scope::Recipient),
];

const OF_SENDERS: [Manner; 5] = [
    (Kind::Sender, Scope::Sender),
    (Kind::Dropped, Scope::Sender),
    (Kind::Rate, Scope::Recipient),
    (Kind::ClientRate, Scope::Sender),
    (Kind::ClientRate, Scope::Message),
];

fn unlimited() -> Run {
    Run::new(Limit::Nothing, 100, 1)
}

/// Five minutes of random mail. Each message gets the fault that the seed gives it, if `is_faulty`.
/// Returns the run, and the messages that have no fault.
fn world(seed: u64, is_faulty: bool) -> (Run, Vec<u32>) {
    let mut random = fastrand::Rng::with_seed(seed);
    let mut run = Run::new(Limit::Nothing, random.u64(10..100), seed);
    let hot = [(); 2].map(|()| random.choice(OF_RECIPIENTS));
    let of_carol = random.choice(OF_SENDERS);
    let mut good = Vec::new();
    for _ in 0..30 {
        let sender = flow(random.u64(1..7), random.bool());
        let at = SECOND * random.u32(..300);
        let gap = Duration::from_millis(random.choice([0, 0, 50, 1000]).expect("a gap"));
        let (batch, mut sent) = (random.usize(..7), 0);
        run.add_with(sender, random.u32(1..30), |it| {
            (it.arrived, sent) = (at + gap * sent, sent + 1);
            it.fault = match batch {
                _ if sender.sender == CAROL.sender => of_carol,
                0 | 1 => {
                    it.to = u32::MAX - batch as u32;
                    hot[batch]
                }
                // A newsletter with some bad addresses.
                2 if sent % 10 == 5 => hot[0],
                // Forged senders.
                3 => {
                    it.from = 1 + sent % 3;
                    Some((Kind::Sender, Scope::Sender))
                }
                _ => None,
            };
            good.extend(it.fault.is_none().then_some(it.id));
            it.fault.take_if(|_| !is_faulty);
        });
    }
    run.finish();
    (run, good)
}

#[test]
fn faults_delay_no_other_message_by_a_second() {
    for seed in (0..40).chain([183, 326, 623]) {
        let ((healthy, _), (faulty, good)) = (world(seed, false), world(seed, true));
        for id in good {
            let delay = faulty.delivered.get(&id);
            let is_prompt = delay.is_some_and(|it| *it <= healthy.delivered[&id] + SECOND);
            assert!(is_prompt, "seed {seed}, message {id}: {delay:?}");
        }
    }
}

#[test]
fn a_limit_on_one_recipient_changes_nothing_else() {
    for manner in OF_RECIPIENTS {
        let mut run = unlimited();
        run.add_with(BOB, 20, |it| (it.to, it.fault) = (0, Some(manner)));
        run.finish();
        assert_eq!(run.deferred, [manner.1; 20]);
        assert!(run.refused <= 21, "{manner:?}");
        let report = run.site.report("site", run.now());
        assert_eq!((report.connections, run.reasons()), (5, vec!["recipient"]));
        assert_eq!(report.reasons[0].cause.address, "r0@b.test");
    }
}

/// The time until the good nine tenths of a newsletter are delivered.
fn newsletter(seed: u64, fault: Option<Manner>, is_transient: bool) -> Duration {
    let mut random = fastrand::Rng::with_seed(seed);
    let (mut run, mut good) = (unlimited(), Vec::new());
    run.add_with(BOB, 1000, |it| match random.u8(..10) {
        0 => (it.fault, it.is_transient) = (fault, is_transient),
        _ => good.push(it.id),
    });
    run.finish();
    good.iter().map(|id| run.delivered[id]).max().expect("some")
}

#[test]
fn bad_addresses_in_a_newsletter_do_not_slow_the_others() {
    for seed in 0..3 {
        let healthy = newsletter(seed, None, false);
        for manner in OF_RECIPIENTS {
            let took = newsletter(seed, Some(manner), false);
            assert!(took < healthy + SECOND, "{seed}, {manner:?}: {took:?}");
        }
    }
}

/// Each repeat passes, as under a real limit. At the lowest rate, this would take hours.
#[test]
fn refusals_that_do_not_follow_the_rate_cannot_drive_it_down() {
    for seed in 0..3 {
        for manner in [
            (Kind::Rate, Scope::Recipient),
            (Kind::ClientRate, Scope::Message),
        ] {
            let took = newsletter(seed, Some(manner), true);
            assert!(took < SECOND * 60, "{seed}, {manner:?}: {took:?}");
        }
    }
}

#[test]
fn other_mail_passes_a_recipient_or_sender_that_gets_no_reply() {
    for (scope, other) in [(Scope::Recipient, BOB), (Scope::Sender, ALICE)] {
        let mut run = unlimited();
        run.timeout = SECOND * 300;
        run.add_with(BOB, 30, |it| {
            it.fault = Some((Kind::Dropped, scope));
            it.to = if scope == Scope::Recipient { 0 } else { it.to };
        });
        run.add_with(other, 5, |it| it.arrived = SECOND / 10);
        run.until(|run| run.delivered.len() == 5);
        assert!(run.elapsed < SECOND, "{scope:?}: {:?}", run.elapsed);
        assert_eq!(run.started.len(), 10);
    }
}

#[test]
fn a_refused_sender_is_paused_alone() {
    for manner in OF_SENDERS {
        let mut run = unlimited();
        run.add_with(BOB, 300, |it| it.fault = Some(manner));
        run.finish();
        assert!(run.refused < 20, "{manner:?}: {}", run.refused);
        let report = run.site.report("site", run.now());
        assert_eq!(report.paused_for, None);
        assert_eq!(report.reasons[0].cause.reply, "from <s0@a.test>: 421 later");
        assert!(run.site.paused_for(run.now()).is_some(), "for the gauge");
        let Postponed { reason, scope, .. } = run.postponed.remove(0);
        let text = "451 4.4.1 delivery to the site is paused for this sender after: 421 later";
        assert_eq!(reason.expect("a reason").to_string(), text);
        assert_eq!(scope, Some(Scope::Sender));
        assert!(
            run.send(ALICE, 5) > 40.0 && run.delivered.len() == 5,
            "{manner:?}"
        );
    }
}

#[test]
fn several_limited_senders_pause_the_site_but_cannot_keep_it_paused() {
    let mut run = unlimited();
    let send_refused = |run: &mut Run| {
        for sender in 10..13 {
            run.add_with(flow(sender, false), 20, |it| {
                it.fault = Some((Kind::ClientRate, Scope::Sender))
            });
        }
        run.finish();
        run.site.report("site", run.now()).paused_for
    };
    let pause = send_refused(&mut run).expect("paused");
    run.elapsed += pause + SECOND * 10;
    let before = run.refused;
    assert_eq!(send_refused(&mut run), None);
    assert_eq!(run.refused, before + 3, "one probe each");
    run.send(ALICE, 1);
    assert_eq!(run.delivered.len(), 1);
}

#[test]
fn only_an_outage_lets_a_message_expire_untried() {
    for (manner, delivered) in [
        ((Kind::Sender, Scope::Sender), 1),
        ((Kind::Rate, Scope::Recipient), 1),
        ((Kind::ClientRate, Scope::Source), 1),
        ((Kind::Dropped, Scope::Recipient), 1),
        ((Kind::Connection, Scope::Recipient), 2),
        ((Kind::NoSession, Scope::Host), 0),
    ] {
        let mut run = unlimited();
        run.add_with(BOB, 50, |it| it.fault = Some(manner));
        run.finish();
        run.add(BOB, 1);
        run.add_with(BOB, 1, |it| it.is_expiring = true);
        run.finish();
        assert_eq!(run.delivered.len(), delivered, "{manner:?}");
    }
}

#[test]
fn a_blocked_source_is_paused_alone_and_all_share_a_configured_rate() {
    let source = |number: u32| Some(IpAddr::from([192, 0, 2, (number % 3) as u8]));
    let mut run = unlimited();
    let configured = Configured {
        connections: None,
        interval: Some(SECOND),
    };
    run.site = Site::new(LIMITS, configured, run.zero);
    run.add_with(BOB, 60, |it| {
        it.source = source(it.id);
        it.fault = (it.source == source(0)).then_some((Kind::NoSession, Scope::Source));
    });
    run.finish();
    assert_eq!(
        (run.delivered.len(), run.refused, run.elapsed.as_secs()),
        (40, 5, 44)
    );
    assert_eq!(
        [0, 1].map(|it| run.site.is_down(source(it), run.now())),
        [true, false]
    );
    let report = run.site.report("site", run.now());
    let reason = &report.reasons[0];
    assert_eq!(
        (report.paused_for, reason.source, reason.cause.scope),
        (None, source(0), Scope::Source)
    );
}
