//! Real limits are found, and used well.

use super::*;

#[test]
fn an_unknown_rate_is_used_with_few_refusals() {
    for seed in 0..3 {
        for rate in [2, 10, 50] {
            for limit in [Limit::Bucket(rate), Limit::Window(rate)] {
                for scope in [
                    Scope::Source,
                    Scope::Sender,
                    Scope::Recipient,
                    Scope::Message,
                ] {
                    let mut run = Run::new(limit, 100, seed);
                    run.manner = (Kind::ClientRate, scope);
                    // When such a window closes, many deliveries are already under way.
                    let is_abrupt = scope == Scope::Message && matches!(limit, Limit::Window(50));
                    run.meets_targets(600, f64::from(rate), if is_abrupt { 12 } else { 10 });
                }
            }
        }
    }
}

/// Passes between the refusals must not hide the limit.
#[test]
fn a_rate_is_found_though_its_wording_could_be_about_a_recipient() {
    for rate in [2, 10, 50] {
        for limit in [Limit::Bucket(rate), Limit::Window(rate)] {
            for scope in [Scope::Recipient, Scope::Message] {
                for senders in [1, 2, 20] {
                    let mut run = Run::new(limit, 100, senders);
                    run.manner = (Kind::Rate, scope);
                    run.add_with(BOB, 900, |it| it.flow.sender = u64::from(it.id) % senders);
                    run.until(|run| run.delivered.len() == 850);
                    let used = 850.0 / run.elapsed.as_secs_f64() / f64::from(rate);
                    run.finish();
                    let case = (
                        limit,
                        scope,
                        senders,
                        used,
                        run.refused,
                        run.delivered.len(),
                    );
                    assert!(used >= 0.8 && run.refused < 180, "{case:?}");
                    assert!(
                        run.deferred.is_empty() && run.postponed.is_empty(),
                        "{case:?}"
                    );
                }
            }
        }
    }
}

#[test]
fn an_unknown_limit_on_connections_is_used_with_few_refusals() {
    for seed in 0..3 {
        for most in [1, 3, 10] {
            let mut run = Run::new(Limit::Connections(most), 300, seed);
            run.meets_targets(300, most as f64 / 0.3, 10);
            assert_eq!(run.reasons(), ["connections"]);
        }
    }
}

#[test]
fn a_site_recovers_when_its_limit_lifts() {
    for limit in [Limit::Connections(3), Limit::Bucket(2), Limit::Window(10)] {
        let mut run = Run::new(limit, 100, 1);
        run.send(BOB, 300);
        run.limit = Limit::Nothing;
        run.send(BOB, 900);
        assert!(run.reasons().is_empty(), "{limit:?}");
        // 20 connections deliver 200 a second.
        assert!(run.send(BOB, 600) > 150.0, "{limit:?}");
    }
}

#[test]
fn limits_that_no_reply_confirms_expire() {
    let mut run = Run::new(Limit::Bucket(2), 100, 1);
    run.send(BOB, 10);
    run.add(ALICE, 1);
    let now = run.now();
    let Step::Start(_, ticket) = run.site.step(now) else {
        panic!("no turn");
    };
    run.site
        .session_full(ticket, 10, &Reply::plain(421, "no more"), now);
    assert_eq!(run.site.messages_per_connection(ticket), Some(10));
    assert_eq!(run.reasons(), ["messages_per_connection", "rate"]);
    run.site.expire(now + FORGET);
    assert!(run.reasons().is_empty());
    assert_eq!(run.site.report("site", now).per_minute, None);
}

#[test]
fn a_site_that_refuses_everything_is_paused_and_probed() {
    for limit in [Limit::Bucket(0), Limit::Connections(0)] {
        let mut run = Run::new(limit, 100, 1);
        run.manner = (Kind::ClientRate, Scope::Source);
        run.add(CAROL, 150);
        run.send(BOB, 150);
        assert!(run.refused <= 10, "{limit:?}: {}", run.refused);
        assert_eq!(run.postponed.len() + run.deferred.len(), 300);
        let reason = run.postponed[0].reason.clone().expect("a reason");
        assert!(reason.to_string().contains("paused after: 421"), "{reason}");
        for minutes in [1, 2, 4] {
            let pause = run.site.paused_for(run.now()).expect("paused");
            assert_eq!(pause, SECOND * 60 * minutes, "{limit:?}");
            run.elapsed += pause;
            let before = run.refused;
            run.send(BOB, 50);
            assert_eq!(run.refused, before + 1, "one probe");
        }
        (run.limit, run.elapsed) = (Limit::Nothing, run.elapsed + FORGET);
        run.send(BOB, 50);
        assert_eq!(run.delivered.len(), 50);
    }
}

#[test]
fn a_new_flow_waits_for_few_others() {
    for flow in [ALICE, CAROL, flow(BOB.sender, false)] {
        let mut run = Run::new(Limit::Bucket(10), 100, 1);
        run.add(BOB, 300);
        run.until(|run| run.delivered.len() == 100);
        run.started.clear();
        run.add(flow, 1);
        run.until(|run| run.started.contains(&flow));
        assert!(run.started.len() <= 2, "{flow:?}");
    }
}

/// A fast site had nothing to do until they all came back.
#[test]
fn who_finds_no_room_comes_back_as_places_become_free() {
    let mut run = Run::new(Limit::Nothing, 100, 1);
    run.add(BOB, 4);
    // A place each 200 ms.
    let now = run.zero + Duration::from_millis(800);
    let mut enter = |flow, now| {
        let message = Message {
            flow,
            ..Message::default()
        };
        run.site.enter(message.mail(), message, 4, now)
    };
    let mut wait = |now| enter(BOB, now).expect_err("full").wait;
    assert_eq!([(); 3].map(|()| wait(now).as_millis()), [100, 200, 300]);
    assert_eq!(wait(now + FULL * 100), FULL);
    assert_eq!(enter(ALICE, now), Ok(()));
}

#[test]
fn the_accounts_of_one_customer_leave_half_of_the_waiting_room_to_another() {
    let mut run = Run::new(Limit::Nothing, 100, 1);
    let mut admitted = |customer: u64, sender: u64| {
        let flow = Flow {
            customer,
            sender,
            bulk: false,
        };
        let mut count = 0;
        for _ in 0..20 {
            let message = Message {
                flow,
                ..Message::default()
            };
            count += u32::from(
                run.site
                    .enter(message.mail(), message, 10, run.zero)
                    .is_ok(),
            );
        }
        count
    };
    assert_eq!([1, 2, 3].map(|sender| admitted(1, sender)), [10, 10, 2]);
    assert_eq!(admitted(2, 4), 10);
}

#[test]
fn a_rate_at_the_final_dot_is_learnt_from_few_refusals() {
    for seed in 0..6 {
        let mut run = Run::new(Limit::Bucket(5), 300, seed);
        run.manner = (Kind::ClientRate, Scope::Message);
        run.meets_targets(150, 5.0, 10);
    }
}
