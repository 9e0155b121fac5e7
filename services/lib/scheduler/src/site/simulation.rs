//! Runs a [`Site`] against model servers on virtual time.

mod limits;
mod scopes;

use std::collections::{BTreeMap, BTreeSet};

use postino_types::{EmailAddress, Flow, ReversePath};

use super::*;

const SECOND: Duration = Duration::from_secs(1);
const ALICE: Flow = flow(1, false);
const BOB: Flow = flow(2, true);
const CAROL: Flow = flow(3, true);

const fn flow(sender: u64, bulk: bool) -> Flow {
    Flow {
        customer: 0,
        sender,
        bulk,
    }
}

/// The defaults of the queue.
const LIMITS: Limits = Limits {
    initial: 5,
    most: 20,
    failed_cohorts: 1,
    min_pause: Duration::from_secs(60),
    max_pause: Duration::from_secs(600),
};

/// What a model server allows. Rates are per second.
#[derive(Debug, Clone, Copy)]
enum Limit {
    Nothing,
    Connections(usize),
    /// A token bucket that holds one second.
    Bucket(u32),
    Window(u32),
}

/// How a server refuses.
type Manner = (Kind, Scope);

#[derive(Debug, Clone, Copy, Default)]
struct Message {
    id: u32,
    flow: Flow,
    /// Numbers stand for addresses.
    from: u32,
    to: u32,
    source: Option<IpAddr>,
    is_expiring: bool,
    /// Set if the server refuses it, whatever its limit.
    fault: Option<Manner>,
    /// Whether the fault ends with its first refusal.
    is_transient: bool,
    arrived: Duration,
    repeats: u32,
}

impl Message {
    fn addresses(&self) -> (ReversePath, EmailAddress) {
        let from = format!("s{}@a.test", self.from).parse();
        let to = format!("r{}@b.test", self.to).parse();
        (from.expect("a sender"), to.expect("a recipient"))
    }

    fn mail(&self) -> Mail {
        let (from, to) = self.addresses();
        Mail {
            source: self.source,
            is_expiring: self.is_expiring,
            ..Mail::new(self.id, self.flow, &from, [to].iter())
        }
    }
}

enum Event {
    Arrive,
    /// The server decides about a delivery that would end at this time.
    Decide(Ticket, Duration),
    Accepted(Ticket),
}

struct Run {
    site: Site<Message>,
    limit: Limit,
    /// How the server refuses what exceeds its rate.
    manner: Manner,
    latency: Duration,
    /// How long a transaction takes that gets no reply.
    timeout: Duration,
    random: fastrand::Rng,
    zero: Instant,
    elapsed: Duration,
    events: BTreeMap<(Duration, u32), (Message, Event)>,
    accepted: BTreeSet<u32>,
    /// What the server still takes, and when it last counted.
    tokens: (f64, f64),
    last_id: u32,
    started: Vec<Flow>,
    /// The delay of each delivered message.
    delivered: BTreeMap<u32, Duration>,
    refused: u32,
    deferred: Vec<Scope>,
    postponed: Vec<Postponed>,
}

impl Run {
    fn new(limit: Limit, latency_ms: u64, seed: u64) -> Self {
        let zero = Instant::now();
        Self {
            site: Site::new(LIMITS, Configured::default(), zero),
            limit,
            manner: (Kind::ClientRate, Scope::Sender),
            latency: Duration::from_millis(latency_ms),
            timeout: Duration::ZERO,
            random: fastrand::Rng::with_seed(seed),
            zero,
            elapsed: Duration::ZERO,
            events: BTreeMap::new(),
            accepted: BTreeSet::new(),
            tokens: (0.0, -10.0),
            last_id: 0,
            started: Vec::new(),
            delivered: BTreeMap::new(),
            refused: 0,
            deferred: Vec::new(),
            postponed: Vec::new(),
        }
    }

    fn now(&self) -> Instant {
        self.zero + self.elapsed
    }

    /// Adds messages, by default now and each for another recipient.
    fn add_with(&mut self, flow: Flow, messages: u32, mut edit: impl FnMut(&mut Message)) {
        for _ in 0..messages {
            self.last_id += 1;
            let mut message = Message {
                id: self.last_id,
                to: self.last_id,
                flow,
                arrived: self.elapsed,
                ..Message::default()
            };
            edit(&mut message);
            match message.arrived > self.elapsed {
                true => self.plan(message.arrived, message, Event::Arrive),
                false => self.enter(message),
            }
        }
    }

    fn add(&mut self, flow: Flow, messages: u32) {
        self.add_with(flow, messages, |_| {});
    }

    fn enter(&mut self, message: Message) {
        let entered = self
            .site
            .enter(message.mail(), message, usize::MAX, self.now());
        self.postponed.extend(entered.err());
    }

    fn plan(&mut self, at: Duration, message: Message, event: Event) {
        self.events.insert((at, message.id), (message, event));
    }

    /// Runs until no message waits, or until `stop` holds.
    fn until(&mut self, stop: impl Fn(&Self) -> bool) {
        while !stop(self) {
            let now = self.now();
            match self.site.step(now) {
                Step::Start(message, ticket) => self.start(message, ticket),
                Step::SendAway(_, postponed) => self.postponed.push(postponed),
                Step::Wait(until) => {
                    let timer = until.map(|until| until - self.zero);
                    let next = self.events.first_entry();
                    match next.filter(|next| timer.is_none_or(|timer| next.key().0 <= timer)) {
                        Some(next) => {
                            let ((at, _), (message, event)) = next.remove_entry();
                            self.elapsed = at;
                            self.handle(message, event);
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
        self.finish();
        f64::from(messages) / (self.elapsed - began).as_secs_f64()
    }

    fn finish(&mut self) {
        self.until(|_| false);
        assert_eq!(self.site.waiting(), 0, "a message waits without a timer");
    }

    fn start(&mut self, message: Message, ticket: Ticket) {
        self.started.push(message.flow);
        self.site.connect(ticket);
        self.site.begin(ticket, self.now());
        let end = self.elapsed + self.latency.mul_f64(0.9 + 0.2 * self.random.f64());
        let at = match message.fault.unwrap_or(self.manner) {
            (Kind::Dropped, _) => self.elapsed + self.timeout,
            (_, Scope::Message) => end,
            _ => self.elapsed + Duration::from_millis(2),
        };
        self.plan(at, message, Event::Decide(ticket, end));
    }

    fn handle(&mut self, message: Message, event: Event) {
        let now = self.now();
        match event {
            Event::Arrive => self.enter(message),
            Event::Decide(ticket, end) if message.fault.is_none() && self.admits() => {
                self.accepted.insert(message.id);
                self.plan(end, message, Event::Accepted(ticket));
            }
            Event::Decide(ticket, _) => self.refuse(message, ticket),
            Event::Accepted(ticket) => {
                self.accepted.remove(&message.id);
                self.delivered
                    .insert(message.id, self.elapsed - message.arrived);
                self.site.delivered(ticket);
                self.site.answered(ticket, now);
                self.site.end(ticket, now);
            }
        }
    }

    fn refuse(&mut self, mut message: Message, ticket: Ticket) {
        let (manner, text) = match self.limit {
            Limit::Connections(_) => ((Kind::Connection, Scope::Source), "Too many connections"),
            _ => (self.manner, "later"),
        };
        let (kind, scope) = message.fault.unwrap_or(manner);
        let (sender, to) = message.addresses();
        let refusal = Refusal {
            kind,
            scope,
            reply: Reply::plain(421, text),
            sender,
            recipients: vec![to],
            is_repeat: false,
        };
        self.refused += 1;
        let (retry, scope) = self.site.refused(ticket, &refusal, 0, self.now());
        self.site.end(ticket, self.now());
        message.repeats += 1;
        message.fault.take_if(|_| message.is_transient);
        match retry == Retry::Again && message.repeats <= REPEATS {
            true => self.enter(message),
            false => self.deferred.push(scope),
        }
    }

    fn admits(&mut self) -> bool {
        let now = self.elapsed.as_secs_f64();
        let (left, counted) = self.tokens;
        let left = match self.limit {
            Limit::Nothing => return true,
            Limit::Connections(most) => return self.accepted.len() < most,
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
        let case = (self.limit, self.latency, self.manner);
        assert_eq!(self.delivered.len(), messages as usize, "{case:?}");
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
