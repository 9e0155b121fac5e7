//! Runs a [`Site`] against model servers on virtual time.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use postino_proto::Flow;
use postino_types::{EnhancedStatus, Reply, ReversePath};
use tokio::time::Instant;

use super::site::{Site, Step, Ticket};
use super::{Configured, FORGET, FULL, Postponed, Refusal, Retry};
use crate::QueueConfig;
use crate::feedback::Signal;

const SECOND: Duration = Duration::from_secs(1);
const ALICE: Flow = flow(1, false);
const BOB: Flow = flow(2, true);
const CAROL: Flow = flow(3, true);

const fn flow(sender: u64, bulk: bool) -> Flow {
    Flow { sender, bulk }
}

fn reply(detail: u16, text: &str) -> Reply {
    Reply::new(421, EnhancedStatus::temporary(7, detail), text)
}

/// What a model server allows. Rates are per second.
#[derive(Debug, Clone, Copy)]
enum Limit {
    Nothing,
    Connections(usize),
    /// A token bucket that holds one second.
    Bucket(u32),
    Window(u32),
    /// Refuses this sender for its rate.
    Sender(u64),
}

enum Event {
    /// The server decides about a delivery that would end at this time.
    Decide(Flow, Duration),
    Accepted,
}

struct Run {
    site: Site<Flow>,
    limit: Limit,
    /// Whether the server decides at the final dot, or else at once.
    data_sent: bool,
    latency: Duration,
    random: fastrand::Rng,
    zero: Instant,
    elapsed: Duration,
    events: BTreeMap<(Duration, Ticket), Event>,
    accepted: BTreeSet<Ticket>,
    /// What the server still takes, and when it last counted.
    tokens: (f64, f64),
    started: Vec<Flow>,
    delivered: u32,
    refused: u32,
    deferred: u32,
    postponed: Vec<Postponed>,
}

impl Run {
    fn new(limit: Limit, latency_ms: u64, seed: u64) -> Self {
        let zero = Instant::now();
        let limits = QueueConfig::default().site_limits();
        Self {
            site: Site::new(limits, Configured::default(), zero),
            limit,
            data_sent: false,
            latency: Duration::from_millis(latency_ms),
            random: fastrand::Rng::with_seed(seed),
            zero,
            elapsed: Duration::ZERO,
            events: BTreeMap::new(),
            accepted: BTreeSet::new(),
            tokens: (0.0, -10.0),
            started: Vec::new(),
            delivered: 0,
            refused: 0,
            deferred: 0,
            postponed: Vec::new(),
        }
    }

    fn now(&self) -> Instant {
        self.zero + self.elapsed
    }

    fn add(&mut self, flow: Flow, messages: u32) {
        let now = self.now();
        for _ in 0..messages {
            let entered = self.site.enter(flow, flow, usize::MAX, now);
            self.postponed.extend(entered.err());
        }
    }

    /// Runs until no message waits, or until `stop` holds.
    fn until(&mut self, stop: impl Fn(&Self) -> bool) {
        while !stop(self) {
            let now = self.now();
            match self.site.step(now) {
                Step::Start(flow, ticket) => self.start(flow, ticket),
                Step::SendAway(_, postponed) => self.postponed.push(postponed),
                Step::Wait(until) => {
                    let timer = until.map(|until| until - self.zero);
                    let next = self.events.first_entry();
                    match next.filter(|next| timer.is_none_or(|timer| next.key().0 <= timer)) {
                        Some(next) => {
                            let ((at, ticket), event) = next.remove_entry();
                            self.elapsed = at;
                            self.handle(ticket, event);
                        }
                        None => match timer {
                            Some(timer) => self.elapsed = timer,
                            None => return,
                        },
                    }
                }
            }
        }
    }

    /// Sends messages, and returns how many a second that were.
    fn send(&mut self, flow: Flow, messages: u32) -> f64 {
        let began = self.elapsed;
        self.add(flow, messages);
        self.until(|_| false);
        f64::from(messages) / (self.elapsed - began).as_secs_f64()
    }

    fn start(&mut self, flow: Flow, ticket: Ticket) {
        self.started.push(flow);
        self.site.connect(ticket);
        let end = self.elapsed + self.latency.mul_f64(0.9 + 0.2 * self.random.f64());
        let at = match self.data_sent {
            true => end,
            false => self.elapsed + Duration::from_millis(2),
        };
        self.events.insert((at, ticket), Event::Decide(flow, end));
    }

    fn handle(&mut self, ticket: Ticket, event: Event) {
        let now = self.now();
        let Event::Decide(flow, end) = event else {
            self.accepted.remove(&ticket);
            self.delivered += 1;
            self.site.passed(ticket);
            self.site.learn(ticket, Signal::Answered, now);
            self.site.end(ticket, now);
            return;
        };
        if self.admits(flow) {
            self.accepted.insert(ticket);
            self.events.insert((end, ticket), Event::Accepted);
            return;
        }
        let data_sent = self.data_sent;
        let (refusal, reply) = match self.limit {
            Limit::Connections(_) => (Refusal::Connection, reply(0, "Too many connections")),
            _ => (Refusal::Rate { data_sent }, reply(28, "unusual rate")),
        };
        self.refused += 1;
        let address = ReversePath::Null;
        let retry = self.site.refused(ticket, refusal, &reply, &address, 0, now);
        self.site.end(ticket, now);
        match retry {
            Retry::Again => self.add(flow, 1),
            Retry::Defer => self.deferred += 1,
        }
    }

    fn admits(&mut self, flow: Flow) -> bool {
        let now = self.elapsed.as_secs_f64();
        let (left, counted) = self.tokens;
        let left = match self.limit {
            Limit::Nothing => return true,
            Limit::Connections(most) => return self.accepted.len() < most,
            Limit::Sender(sender) => return flow.sender != sender,
            Limit::Bucket(rate) => (left + (now - counted) * f64::from(rate)).min(f64::from(rate)),
            Limit::Window(rate) if (now + 0.4).floor() > (counted + 0.4).floor() => f64::from(rate),
            Limit::Window(_) => left,
        };
        let admits = left >= 1.0;
        self.tokens = (if admits { left - 1.0 } else { left }, now);
        admits
    }

    /// Checks that all were delivered, at 0.8 of `allowed` or more, with under `percent` of attempts refused.
    fn meets_targets(&mut self, messages: u32, allowed: f64, percent: u32) {
        let rate = self.send(BOB, messages);
        let case = (self.limit, self.latency, self.data_sent);
        assert_eq!(self.delivered, messages, "{case:?}");
        assert!(rate >= 0.8 * allowed, "{case:?}: {rate} a second");
        let refused = self.refused;
        let is_few = refused * 100 < (messages + refused) * percent;
        assert!(is_few, "{case:?}: {refused}");
    }

    fn reasons(&self) -> Vec<&'static str> {
        let reasons = self.site.report("site", self.now()).reasons;
        reasons.iter().map(|reason| reason.limit).collect()
    }
}

#[test]
fn an_unknown_rate_is_used_with_few_refusals() {
    for seed in 0..3 {
        for rate in [2, 10, 50] {
            for limit in [Limit::Bucket(rate), Limit::Window(rate)] {
                for data_sent in [false, true] {
                    let mut run = Run::new(limit, 100, seed);
                    run.data_sent = data_sent;
                    // When such a window closes, many deliveries are already under way.
                    let is_abrupt = data_sent && matches!(limit, Limit::Window(50));
                    run.meets_targets(600, f64::from(rate), if is_abrupt { 12 } else { 10 });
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
    let now = run.now();
    run.site.session_full(10, &reply(653, "no more"), now);
    assert_eq!(run.site.messages_per_connection(), Some(10));
    assert_eq!(run.reasons(), ["messages_per_connection", "rate"]);
    run.site.expire(now + FORGET);
    assert!(run.reasons().is_empty());
    assert_eq!(run.site.report("site", now).per_minute, None);
}

#[test]
fn a_site_that_refuses_everything_is_paused_and_probed() {
    for limit in [Limit::Bucket(0), Limit::Connections(0)] {
        let mut run = Run::new(limit, 100, 1);
        run.add(CAROL, 150);
        run.send(BOB, 150);
        assert!(run.refused <= 10, "{limit:?}: {}", run.refused);
        assert_eq!(run.postponed.len() as u32 + run.deferred, 300);
        let reason = run.postponed[0].reason.clone().expect("a reason");
        assert!(reason.to_string().contains("after: 421 4.7."), "{reason}");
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
        assert_eq!(run.delivered, 50);
    }
}

#[test]
fn a_rate_limit_on_one_sender_pauses_only_that_sender() {
    let mut alone = Run::new(Limit::Sender(BOB.sender), 100, 1);
    alone.send(BOB, 20);
    alone.send(ALICE, 1);
    assert_eq!(alone.delivered, 1);

    let mut together = Run::new(Limit::Sender(BOB.sender), 100, 1);
    together.add(BOB, 300);
    together.send(CAROL, 300);
    assert_eq!(together.delivered, 300);
    assert!(together.refused < 30, "{}", together.refused);
}

#[test]
fn refused_senders_are_paused_and_several_pause_the_site() {
    let mut run = Run::new(Limit::Nothing, 100, 1);
    let address: ReversePath = "news@a.test".parse().expect("an address");
    let refuse = |run: &mut Run, flow| {
        for _ in 0..5 {
            let now = run.now();
            run.add(flow, 1);
            let Step::Start(_, ticket) = run.site.step(now) else {
                panic!("no turn");
            };
            let refusal = reply(0, "not from you");
            let retry = run
                .site
                .refused(ticket, Refusal::Sender, &refusal, &address, 0, now);
            assert_eq!(retry, Retry::Defer);
            run.site.end(ticket, now);
        }
    };
    refuse(&mut run, BOB);
    run.add(BOB, 1);
    assert_eq!(run.reasons(), ["sender"]);
    let report = run.site.report("site", run.now());
    assert_eq!(report.paused_for, None);
    assert_eq!(
        report.reasons[0].reply,
        "from <news@a.test>: 421 4.7.0 not from you"
    );
    assert!(run.site.paused_for(run.now()).is_some(), "for the gauge");
    refuse(&mut run, CAROL);
    assert!(run.site.report("site", run.now()).paused_for.is_some());
    run.add(ALICE, 1);
    let reasons = run.postponed.iter().filter_map(|it| it.reason.as_ref());
    let reasons: Vec<String> = reasons.map(Reply::to_string).collect();
    let expected = [" for this sender", ""].map(|whom| {
        format!("451 4.4.1 delivery to the site is paused{whom} after: 421 4.7.0 not from you")
    });
    assert_eq!(reasons, expected);
}

#[test]
fn a_new_flow_waits_for_few_others() {
    for flow in [ALICE, CAROL, flow(BOB.sender, false)] {
        let mut run = Run::new(Limit::Bucket(10), 100, 1);
        run.add(BOB, 300);
        run.until(|run| run.delivered == 100);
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
    let mut wait = |now| run.site.enter(BOB, BOB, 4, now).expect_err("full").wait;
    assert_eq!([(); 3].map(|()| wait(now).as_millis()), [100, 200, 300]);
    assert_eq!(wait(now + FULL * 100), FULL);
    assert_eq!(run.site.enter(ALICE, ALICE, 4, now), Ok(()));
}
