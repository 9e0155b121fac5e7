use super::*;

fn target(number: u8) -> Target {
    Target {
        source: None,
        host: format!("mx{number}"),
        address: ([192, 0, 2, number], 25).into(),
        security: crate::remote::security::Security::May,
        lmtp: false,
    }
}

fn course(recipients: u32) -> Course {
    let address = |index| {
        (
            index,
            format!("r{index}@example.com").parse().expect("valid"),
        )
    };
    Course::new(&(0..recipients).map(address).collect::<Vec<_>>())
}

fn said(recipient: u32, code: u16, host: u8) -> RecipientResult {
    RecipientResult {
        remote: format!("mx{host}"),
        ..RecipientResult::ours(recipient, &Reply::plain(code, "x"))
    }
}

fn told(results: Vec<RecipientResult>) -> Vec<String> {
    let told = |a: RecipientResult| format!("{} {} {}", a.recipient, a.reply, a.remote);
    results.into_iter().map(told).collect()
}

#[test]
fn who_is_refused_for_now_goes_on_to_the_next_host_and_nobody_else() {
    use Verdict::{Final, Open};
    let mut course = course(4);
    course.answered(
        &target(1),
        vec![
            Final(said(0, 250, 1)),
            Open(said(1, 451, 1)),
            Final(said(2, 550, 1)),
            Open(said(3, 452, 1)),
        ],
    );
    let left = |course: &Course| course.recipients().iter().map(|r| r.0).collect::<Vec<_>>();
    assert_eq!(left(&course), [1, 3]);
    assert!(course.has_tried(&target(1)) && !course.has_tried(&target(2)));
    course.answered(
        &target(2),
        vec![Final(said(1, 250, 2)), Open(said(3, 450, 2))],
    );
    assert_eq!(left(&course), [3]);
    assert_eq!(course.pushback(), None);
    assert_eq!(
        told(course.end()),
        ["0 250 x mx1", "2 550 x mx1", "1 250 x mx2", "3 450 x mx2"]
    );
}

#[test]
fn a_backup_bounces_a_recipient_only_if_the_skipped_primary_fails_again() {
    let after = |step: &dyn Fn(&mut Course)| {
        let mut course = course(1);
        course.turn_to(20);
        course.answered_early(&target(2), vec![Verdict::Final(said(0, 554, 2))]);
        course.confirm(Some(10));
        assert!(course.has_unconfirmed() && !course.has_results());
        step(&mut course);
        course.confirm(Some(20));
        told(course.end())
    };
    let primary = target(1);
    let accepts = after(&|it| it.answered(&primary, vec![Verdict::Final(said(0, 250, 1))]));
    assert_eq!(accepts, ["0 250 x mx1"]);
    let defers = after(&|it| it.answered(&primary, vec![Verdict::Open(said(0, 450, 1))]));
    assert_eq!(defers, ["0 450 x mx1"]);
    let down = Failure::ours(Reply::plain(451, "x"));
    assert_eq!(after(&|it| it.failed(&primary, &down)), ["0 554 x mx2"]);
    let rate = Pushback::new(Kind::Rate, Scope::Sender, &Reply::plain(421, "x"));
    assert_eq!(
        after(&|it| it.note_pushback(Some(rate.clone()))),
        ["0 421 x "]
    );
}

#[test]
fn the_last_word_counts_and_is_for_good_only_if_every_host_said_so() {
    enum Host {
        Fails(u16),
        Says(u16),
    }
    use Host::{Fails, Says};
    for (hosts, expected) in [
        (vec![], "0 451 4.4.4 the route has no usable address "),
        (vec![Fails(554), Fails(554)], "0 554 x mx2"),
        (vec![Fails(451), Fails(554)], "0 451 x mx1"),
        (vec![Fails(554), Fails(451)], "0 451 x mx2"),
        (vec![Says(451), Fails(554)], "0 451 x mx1"),
        (vec![Says(451), Fails(421)], "0 421 x mx2"),
        (vec![Says(451), Says(450)], "0 450 x mx2"),
        // What a host does not offer, another one may.
        (vec![Says(554), Says(554)], "0 554 x mx2"),
        (vec![Fails(451), Says(554)], "0 451 x mx1"),
    ] {
        let mut course = course(1);
        for (number, host) in (1..).zip(hosts) {
            match host {
                Fails(code) => {
                    let failure = Failure::theirs(Reply::plain(code, "x"), &target(number));
                    course.failed(&target(number), &failure);
                }
                Says(code) => {
                    let verdict = Verdict::Open(said(0, code, number));
                    course.answered(&target(number), vec![verdict]);
                }
            }
        }
        assert!(!course.is_over());
        assert_eq!(told(course.end()), [expected]);
    }
}

#[test]
fn what_is_broken_off_keeps_what_is_final() {
    let mut course = course(3);
    assert!(!course.took_part());
    let refused = Verdict::Final(said(0, 550, 1));
    let open = |recipient| Verdict::Open(said(recipient, 451, 1));
    course.answered(&target(1), vec![refused, open(1), open(2)]);
    assert!(!course.has_taken());
    let taken = Verdict::Final(said(1, 250, 2));
    course.answered(&target(2), vec![taken, open(2)]);
    assert!(course.has_taken());
    assert_eq!(told(course.break_off()), ["0 550 x mx1", "1 250 x mx2"]);
}

#[test]
fn the_site_learns_of_a_rate_or_of_why_no_host_took_part() {
    let silent = Some((Kind::Connection, Scope::Host));
    let blocked = Some((Kind::NoSession, Scope::Source));
    let closing = Some((Kind::Closing, Scope::Recipient));
    let sender = Some((Kind::Sender, Scope::Sender));
    let rate = Some((Kind::Rate, Scope::Sender));
    for (refusals, expected) in [
        (vec![silent, silent], silent),
        (vec![blocked, silent], blocked),
        (vec![None, silent], Some((Kind::NoSession, Scope::Site))),
        (vec![sender, silent, None], sender),
        (vec![silent, closing], closing),
        (vec![sender, rate], rate),
    ] {
        let mut course = course(1);
        for (number, refusal) in (1..).zip(refusals) {
            course.failed(&target(number), &failure(refusal));
        }
        assert_eq!(course.pushback().map(|it| (it.kind, it.scope)), expected);
        assert_eq!(course.is_over(), expected == rate);
        course.answered(&target(9), vec![Verdict::Open(said(0, 450, 9))]);
        assert_eq!(course.pushback().is_some(), expected == rate);
    }
}

fn failure(refusal: Option<(Kind, Scope)>) -> Failure {
    let mut failure = Failure::ours(Reply::plain(421, "x"));
    if let Some((kind, scope)) = refusal {
        failure.pushback = Some(Pushback::new(kind, scope, &failure.reply));
        failure.scope = scope;
    }
    failure
}

#[test]
fn only_a_refusal_of_the_source_itself_calls_for_another_one() {
    for (text, scope, expected) in [
        ("Client host rejected: no", Scope::Source, true),
        ("Client host rejected: greylisted", Scope::Source, false),
        ("too many connections", Scope::Source, false),
        ("no", Scope::Recipient, false),
    ] {
        let mut course = course(1);
        let said = RecipientResult::ours(0, &Reply::plain(450, text)).with_scope(scope);
        course.answered(&target(1), vec![Verdict::Open(said)]);
        assert_eq!(course.is_source_blocked(), expected, "{text}");
    }
}

#[test]
fn a_message_that_needs_tls_teaches_the_site_nothing() {
    let mut course = course(1);
    course.failed(&target(1), &Failure::without_tls(&target(1)));
    assert_eq!(course.pushback(), None);
}

#[test]
fn a_stale_backup_does_not_bounce_what_a_rate_has_deferred() {
    let mut course = course(1);
    course.go_on_after_rate();
    course.failed(&target(1), &failure(Some((Kind::Rate, Scope::Sender))));
    assert!(!course.is_over());
    course.turn_to(20);
    let denial = RecipientResult::ours(0, &Reply::plain(554, "Relay access denied"));
    course.answered(&target(2), vec![Verdict::Final(denial)]);
    assert_eq!(told(course.end()), ["0 421 x "]);
}

#[test]
fn a_backup_bounces_deferred_mail_only_if_it_knows_the_domains_users() {
    for (text, expected) in [
        ("Unrouteable address", "0 450 x mx1"),
        ("Invalid recipient", "0 450 x mx1"),
        ("No such user", "0 550 No such user "),
    ] {
        let mut course = course(1);
        course.turn_to(10);
        course.answered(&target(1), vec![Verdict::Open(said(0, 450, 1))]);
        course.turn_to(20);
        let refusal = RecipientResult::ours(0, &Reply::plain(550, text));
        course.answered(&target(2), vec![Verdict::Final(refusal)]);
        assert_eq!(told(course.end()), [expected]);
    }
}

#[test]
fn a_site_is_dead_if_no_host_took_part() {
    let mut course = course(1);
    course.failed(&target(1), &Failure::ours(Reply::plain(451, "refused")));
    assert_eq!(course.pushback().map(|it| it.kind), Some(Kind::NoSession));
    course.answered(&target(2), vec![Verdict::Open(said(0, 451, 2))]);
    assert_eq!(course.pushback(), None);
}
