use super::*;
use crate::faults::health::Health;
use crate::faults::timeline::Sighting;

fn span(what: &str, seconds: Range<u64>, impaired: &[&[usize]]) -> Span {
    Span {
        kind: what.to_owned(),
        what: what.to_owned(),
        time: seconds.start * 1000..seconds.end * 1000,
        impaired: impaired.iter().map(|stores| stores.to_vec()).collect(),
        ..Span::default()
    }
}

/// One attempt a second for 100 s. `success` gives the time at which the attempt of a second succeeds.
fn timeline(faults: Vec<Span>, success: impl Fn(u64) -> Option<u64>) -> Timeline {
    let attempt = |second: u64| Attempt {
        start: second * 1000,
        outcome: success(second).ok_or_else(|| "timeout".to_owned()),
    };
    // In reverse, since attempts are noted as they end.
    let attempts = [(Service::Imap, (0..100).rev().map(attempt).collect())];
    Timeline {
        has_limits: true,
        spare: 1,
        faults,
        attempts: [("a@example.org".to_owned(), attempts.into())].into(),
        end: 100_000,
        ..Timeline::default()
    }
}

fn fails(seconds: Range<u64>) -> impl Fn(u64) -> Option<u64> {
    move |second| (!seconds.contains(&second)).then_some(second * 1000 + 100)
}

fn longest(timeline: &Timeline) -> Option<u64> {
    timeline.outages().iter().map(|it| length(&it.time)).max()
}

#[test]
fn an_outage_over_the_limit_fails_the_run_and_names_its_fault() {
    let hung = || vec![span("hung", 19..60, &[&[2]])];
    let short = timeline(hung(), fails(20..29));
    assert_eq!(longest(&short), Some(9100));
    short.check().unwrap();

    let mut long = timeline(hung(), fails(20..30));
    long.stalls = vec![5000..6000, 19_500..21_000];
    long.load = vec![(5000, 9.0), (25_000, 3.5)];
    let expected = "no Imap for 1 of 1 accounts during hung at 19.0 s: a@example.org for 10.1 s from \
                    20.0 s [timeout]; the runner stalled for 1.0 s (longest 1.0 s), load average up to 3.5";
    assert_eq!(long.violations(), [expected]);
    assert!(long.check().is_err());
    long.has_limits = false;
    long.check().unwrap();
}

#[test]
fn an_attempt_that_hangs_does_not_prolong_an_outage() {
    let hangs = |second| {
        Some(if second == 20 {
            80_000
        } else {
            second * 1000 + 100
        })
    };
    assert_eq!(longest(&timeline(vec![], hangs)), Some(1100));
}

#[test]
fn attempts_that_all_succeed_slowly_are_an_outage() {
    let slow = timeline(vec![], |second| Some(second * 1000 + 12_000));
    assert_eq!(longest(&slow), Some(12_000));
    assert_eq!(slow.violations().len(), 1);
}

#[test]
fn an_outage_that_outlasts_its_fault_counts_until_the_end() {
    let timeline = timeline(vec![span("kill", 60..65, &[&[1]])], fails(70..100));
    assert_eq!(longest(&timeline), Some(30_000));
    assert!(timeline.violations()[0].contains("after kill at 60.0 s"));
}

#[test]
fn the_limit_begins_again_when_the_quorum_returns() {
    let two = || vec![span("a", 10..70, &[&[1]]), span("b", 18..50, &[&[2]])];
    assert_eq!(longest(&timeline(two(), fails(10..59))), Some(9100));
    assert_eq!(longest(&timeline(two(), fails(10..61))), Some(11_100));
    assert_eq!(longest(&timeline(two(), fails(5..51))), Some(13_000));
}

#[test]
fn a_quorum_is_lost_only_if_no_single_store_explains_all_faults() {
    let has_quorum = |spare, impaired: &[&[usize]]| {
        let mut timeline = timeline(vec![span("any", 1..2, impaired)], fails(0..0));
        timeline.spare = spare;
        timeline.without_quorum().is_empty()
    };
    assert!(has_quorum(1, &[]) && has_quorum(0, &[]));
    assert!(has_quorum(1, &[&[1]]) && !has_quorum(0, &[&[1]]));
    assert!(has_quorum(1, &[&[1], &[1]]) && !has_quorum(1, &[&[1], &[2]]));
    // A cut link, and a fault at one of its ends or at the third store.
    assert!(has_quorum(1, &[&[1, 2], &[2]]) && !has_quorum(1, &[&[1, 2], &[3]]));
}

#[test]
fn the_status_must_show_a_long_fault_in_time() {
    let is_late = |seconds: Range<u64>, seen: Option<u64>, others: &[Span]| {
        let mut span = span("port", seconds, &[&[1]]);
        span.visible = Some(span.time.clone());
        span.seen.extend(seen.map(|second| Sighting {
            at: second * 1000,
            health: Health {
                health: "down".to_owned(),
                cause: String::new(),
            },
        }));
        timeline([&[span], others].concat(), fails(0..0))
            .check()
            .is_err()
    };
    assert!(is_late(10..30, None, &[]) && is_late(10..60, Some(31), &[]));
    assert!(!is_late(10..29, None, &[]) && !is_late(10..60, Some(30), &[]));
    assert!(is_late(10..60, None, &[span("frozen", 15..40, &[])]));
    assert!(!is_late(10..60, None, &[span("kill", 15..40, &[&[2]])]));
}
