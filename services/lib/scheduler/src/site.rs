//! One site, without clock or I/O: whose turn it is, and what the site's replies mean for its limits.

use std::collections::BTreeMap;
use std::time::Duration;

use postino_proto::Flow;
use postino_types::{Reply, ReplyClass, ReversePath};
use tokio::time::Instant;

use super::ceiling::Ceiling;
use super::senders::Senders;
use super::throttle::{Start, Throttle};
use super::{Cause, Configured, FORGET, FULL, Learnt, Postponed, Refusal, Retry, SiteReport};
use crate::feedback::{Concurrency, Limits, Signal};
use crate::turns::Turns;

/// The waiting room holds this many flows of the greatest length.
const LONG_FLOWS: usize = 2;
/// A flow with fewer waiting messages is admitted to a full room.
const FEW: usize = 2;
/// A site that answered within this time counts as working.
const WORKING: Duration = Duration::from_secs(30);
/// Time for a site to notice that we closed a connection.
const CLOSING: Duration = Duration::from_millis(200);
/// A limit on messages per connection is tested again after this time. Each connection risks one refusal.
const RETEST: Duration = Duration::from_secs(300);

/// Identifies a running delivery.
pub(super) type Ticket = u64;

/// What to do next.
pub(super) enum Step<W> {
    /// The waiter has its turn, until [`Site::end`].
    Start(W, Ticket),
    SendAway(W, Postponed),
    /// Nothing, until a delivery ends or arrives, or until this time.
    Wait(Option<Instant>),
}

/// The state of one site; `W` stands for a waiting message.
pub(super) struct Site<W> {
    limits: Limits,
    configured: Configured,
    /// Each with its time of arrival.
    waiting: Turns<(Instant, W)>,
    /// When the last message comes back that found the waiting room full.
    last_return: Instant,
    running: BTreeMap<Ticket, Delivery>,
    last_ticket: Ticket,
    /// A delivery that waits for one of the process's connections.
    blocked: Option<Ticket>,
    used: Instant,

    health: Concurrency,
    last_answer: Option<Instant>,
    last_failure: Option<Cause>,
    /// Whether a delivery failed since the last answer.
    is_failing: bool,
    ceiling: Option<(Ceiling, Cause)>,
    session: Option<(u32, Cause)>,
    throttle: Throttle,
    slowed: Option<Slowed>,
    senders: Senders,
}

struct Delivery {
    sender: u64,
    start: Start,
    link: Link,
    has_passed: bool,
}

/// A delivery's use of a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Link {
    Unused,
    Open,
    Returned,
}

/// The last refusal for the rate.
struct Slowed {
    cause: Cause,
    /// When the refusals in a row began.
    since: Instant,
    /// The site refuses at the final dot, so an earlier reply does not show that it takes mail.
    data_sent: bool,
}

impl<W> Site<W> {
    pub(super) fn new(limits: Limits, configured: Configured, now: Instant) -> Self {
        let limits = Limits {
            most: configured.connections.unwrap_or(limits.most),
            ..limits
        };
        Self {
            limits,
            configured,
            waiting: Turns::default(),
            last_return: now,
            running: BTreeMap::new(),
            last_ticket: 0,
            blocked: None,
            used: now,
            health: Concurrency::new(limits),
            last_answer: None,
            last_failure: None,
            is_failing: false,
            ceiling: None,
            session: None,
            throttle: Throttle::new(configured.interval),
            slowed: None,
            senders: Senders::new(limits),
        }
    }

    /// An operator asked at a time for a delivery of this flow, which ends earlier pauses.
    pub(super) fn ask(&mut self, flow: Flow, asked: Instant, now: Instant) {
        self.health.ask(asked, now);
        self.senders.ask(flow.sender, asked, now);
    }

    /// Adds a waiting message, unless it is paused or finds no room. All lease holders together bring at most
    /// `room` messages; only one of release 0.3.0 or older brings more.
    pub(super) fn enter(
        &mut self,
        flow: Flow,
        waiter: W,
        room: usize,
        now: Instant,
    ) -> Result<(), Postponed> {
        self.used = now;
        if let Some(postponed) = self.postponed(flow, now) {
            return Err(postponed);
        }
        let own = self.waiting.len_of(flow);
        let is_full = self.waiting.len() >= room.saturating_mul(LONG_FLOWS);
        if own >= room.max(1) || (is_full && own >= FEW) {
            return Err(Postponed::briefly(self.stay_away(now)));
        }
        self.waiting.push(flow, (now, waiter));
        Ok(())
    }

    /// Removes the messages that no longer wait.
    pub(super) fn leave(&mut self, has_left: impl Fn(&W) -> bool) {
        self.waiting.retain(|_, (_, waiter)| !has_left(waiter));
    }

    /// Why a flow gets no turn for a while.
    fn postponed(&self, flow: Flow, now: Instant) -> Option<Postponed> {
        if let Some(left) = self.health.pause(now) {
            let last = self.last_failure.as_ref();
            let last = last.map_or("", |cause| cause.reply.as_str());
            return Some(Postponed::paused(left, last));
        }
        let (left, cause) = self.senders.pause(flow.sender, now)?;
        Some(Postponed::sender_paused(left, &cause.reply))
    }

    /// How long a message stays away that finds the waiting room full. Such messages come back one by one,
    /// twice as fast as places there become free: the site never runs out of messages, and few of them are
    /// read from the store in vain.
    fn stay_away(&mut self, now: Instant) -> Duration {
        let places = self.waiting.len() as f64;
        let oldest = self.waiting.iter().map(|(_, (since, _))| *since).min();
        let between = oldest.map_or(FULL, |since| (now - since).div_f64(2.0 * places));
        self.last_return = (self.last_return.max(now) + between).min(now + FULL);
        self.last_return - now
    }

    /// The next step. A turn is granted only if a connection is free and the rate allows it.
    pub(super) fn step(&mut self, now: Instant) -> Step<W> {
        if self.waiting.is_empty() {
            return Step::Wait(None);
        }
        let senders = &self.senders;
        let is_down = self.health.pause(now).is_some();
        if is_down || !senders.is_empty() {
            let is_paused = |flow: Flow| is_down || senders.pause(flow.sender, now).is_some();
            if let Some((flow, (_, waiter))) = self.waiting.pop_where(is_paused) {
                let postponed = self.postponed(flow, now);
                return Step::SendAway(waiter, postponed.unwrap_or(Postponed::briefly(FULL)));
            }
        }
        if self.blocked.is_some() || self.running() >= self.window(now) {
            return Step::Wait(None);
        }
        if let Some(until) = self.throttle.closed_until(now) {
            return Step::Wait(Some(until));
        }
        let running = &self.running;
        let is_ready = |flow: Flow| {
            !senders.is_probing(flow.sender, now)
                || running.values().all(|other| other.sender != flow.sender)
        };
        let Some((flow, (_, waiter))) = self.waiting.pop_where(is_ready) else {
            return Step::Wait(None);
        };
        let delivery = Delivery {
            sender: flow.sender,
            start: self.throttle.start(now),
            link: Link::Unused,
            has_passed: false,
        };
        self.last_ticket += 1;
        self.running.insert(self.last_ticket, delivery);
        Step::Start(waiter, self.last_ticket)
    }

    /// Grants no further turn until this delivery has one of the process's connections. With one
    /// delivery each in that line, the sites take turns.
    pub(super) fn block(&mut self, ticket: Ticket) {
        self.blocked = Some(ticket);
    }

    pub(super) fn unblock(&mut self, now: Instant) {
        self.blocked = None;
        self.throttle.delay(now);
    }

    /// Frees the place of a delivery.
    pub(super) fn end(&mut self, ticket: Ticket, now: Instant) {
        self.used = now;
        self.blocked = self.blocked.filter(|blocked| *blocked != ticket);
        let ended = self.running.remove(&ticket);
        if let Some(unused) = ended.filter(|ended| ended.link == Link::Unused) {
            self.throttle.refund(unused.start);
        }
    }

    fn running(&self) -> u32 {
        u32::try_from(self.running.len()).unwrap_or(u32::MAX)
    }

    /// Deliveries that may run at once.
    fn window(&self, now: Instant) -> u32 {
        // A refusal at the final dot comes late, when every other running delivery has sent its data too.
        let is_late = self.slowed.as_ref().is_some_and(|slowed| slowed.data_sent);
        let most = match self.throttle.is_probing() || (is_late && self.throttle.streak() > 1) {
            true => 1,
            false => self.connection_limit().unwrap_or(u32::MAX),
        };
        self.health.window(now).min(most)
    }

    /// The learnt or configured limit, which counts idle connections too.
    fn connection_limit(&self) -> Option<u32> {
        let learnt = self.ceiling.as_ref().map(|(ceiling, _)| ceiling.limit());
        learnt.into_iter().chain(self.configured.connections).min()
    }

    fn open_connections(&self) -> usize {
        let running = self.running.values();
        running.filter(|it| it.link == Link::Open).count()
    }

    /// How many idle connections fit beside those in use.
    fn max_idle(&self) -> usize {
        self.connection_limit().map_or(usize::MAX, |limit| {
            (limit as usize).saturating_sub(self.open_connections())
        })
    }

    fn set_link(&mut self, ticket: Ticket, link: Link) {
        if let Some(delivery) = self.running.get_mut(&ticket) {
            delivery.link = link;
        }
    }

    /// A delivery takes or opens a connection. Returns how many idle ones may stay open.
    pub(super) fn connect(&mut self, ticket: Ticket) -> usize {
        self.set_link(ticket, Link::Open);
        self.max_idle()
    }

    /// A delivery leaves its connection idle. Returns how many idle ones may stay open.
    pub(super) fn disconnect(&mut self, ticket: Ticket) -> usize {
        self.set_link(ticket, Link::Returned);
        self.max_idle()
    }

    /// Learns how a delivery went, if the site set no limit to it.
    pub(super) fn learn(&mut self, ticket: Ticket, signal: Signal, now: Instant) {
        let running = self.running();
        self.health.learn(signal, running, now);
        self.is_failing = signal == Signal::Failed;
        if self.is_failing {
            return;
        }
        self.last_answer = Some(now);
        if let Some((ceiling, _)) = &mut self.ceiling {
            ceiling.answered(running);
        }
        let most = self.limits.most;
        self.ceiling.take_if(|(ceiling, _)| ceiling.limit() >= most);
        if self.slowed.as_ref().is_none_or(|slowed| !slowed.data_sent) {
            self.passed(ticket);
        }
    }

    /// Counts a delivery, once, as refused neither for the rate nor for its sender.
    pub(super) fn passed(&mut self, ticket: Ticket) {
        let Some(delivery) = self.running.get_mut(&ticket) else {
            return;
        };
        if !std::mem::replace(&mut delivery.has_passed, true) {
            self.throttle.passed(delivery.start);
            self.senders.passed(delivery.sender);
        }
        if !self.throttle.has_learnt() {
            self.slowed = None;
        }
    }

    /// No host of the site took part in a delivery.
    pub(super) fn failed(&mut self, ticket: Ticket, reply: &Reply, now: Instant) {
        let cause = Cause::new(reply, now);
        if ReplyClass::of(&cause.reply) != ReplyClass::TooManyConnections {
            // The site may be down rather than full, which takes long to find out over one connection.
            self.ceiling = None;
        }
        self.last_failure = Some(cause);
        self.learn(ticket, Signal::Failed, now);
    }

    /// Learns from a refusal of a message from `address`, while `idle` unused connections are open.
    pub(super) fn refused(
        &mut self,
        ticket: Ticket,
        refusal: Refusal,
        reply: &Reply,
        address: &ReversePath,
        idle: usize,
        now: Instant,
    ) -> Retry {
        self.set_link(ticket, Link::Returned);
        let Some(&Delivery { sender, start, .. }) = self.running.get(&ticket) else {
            return Retry::Defer;
        };
        match refusal {
            Refusal::Connection => return self.refused_connection(ticket, reply, idle, now),
            Refusal::Rate { data_sent } => {
                self.refused_rate(sender, address, start, reply, data_sent, now)
            }
            Refusal::Sender => {
                self.senders.note(sender, address, reply, now);
                self.senders.fail(sender, now);
                if self.senders.are_several() {
                    self.failed(ticket, reply, now);
                }
                return Retry::Defer;
            }
        }
        match self.health.pause(now).is_some() || self.senders.pause(sender, now).is_some() {
            true => Retry::Defer,
            false => Retry::Again,
        }
    }

    fn refused_connection(
        &mut self,
        ticket: Ticket,
        reply: &Reply,
        idle: usize,
        now: Instant,
    ) -> Retry {
        let cause = Cause::new(reply, now);
        let open = u32::try_from(self.open_connections() + idle).unwrap_or(u32::MAX);
        let is_full = ReplyClass::of(&cause.reply) == ReplyClass::TooManyConnections;
        let works = !self.is_failing && self.last_answer.is_some_and(|at| now - at < WORKING);
        // The first connections to a site are refused before any other can succeed.
        let may_be_full = !self.is_failing && cause.reply.starts_with("421");
        if open > 0 && (is_full || works || may_be_full) {
            let ceiling = match self.ceiling.take() {
                Some((mut ceiling, _)) => {
                    ceiling.refused(open);
                    ceiling
                }
                None => Ceiling::new(open),
            };
            self.ceiling = Some((ceiling, cause));
            return Retry::Again;
        }
        if is_full && works {
            self.is_failing = true;
            self.throttle.hold(now + CLOSING);
            return Retry::Again;
        }
        self.failed(ticket, reply, now);
        Retry::Defer
    }

    fn refused_rate(
        &mut self,
        sender: u64,
        address: &ReversePath,
        start: Start,
        reply: &Reply,
        data_sent: bool,
        now: Instant,
    ) {
        let min_pause = self.limits.min_pause;
        let Some(streak) = self.throttle.refused(start, min_pause, now) else {
            return;
        };
        let earlier = self.slowed.as_ref().filter(|_| streak > 1);
        let since = earlier.map_or(now, |slowed| slowed.since);
        self.slowed = Some(Slowed {
            cause: Cause::new(reply, now),
            since,
            data_sent,
        });
        if self.senders.note(sender, address, reply, now) {
            self.senders.fail(sender, now);
            if self.senders.pause(sender, now).is_some() {
                // The limit is on this sender, so the others need not slow down.
                self.throttle.forget();
                self.slowed = None;
                return;
            }
        }
        // A site that took mail may only be waiting for its next counting period.
        let is_lasting = !self.senders.has_any_passed() || now - since >= min_pause;
        if self.throttle.is_probing() && is_lasting {
            self.throttle.release();
            if self.senders.are_several() {
                self.last_failure = Some(Cause::new(reply, now));
                self.health.halt(now);
            } else {
                self.senders.halt(sender, now);
            }
        }
    }

    /// The site took only `messages` on one connection.
    pub(super) fn session_full(&mut self, messages: u32, reply: &Reply, now: Instant) {
        if messages > 0 {
            self.session = Some((messages, Cause::new(reply, now)));
        }
    }

    pub(super) fn messages_per_connection(&self) -> Option<u32> {
        self.session.as_ref().map(|(messages, _)| *messages)
    }

    /// Drops the limits that no reply has confirmed for long. Returns whether the site is still needed.
    pub(super) fn expire(&mut self, now: Instant) -> bool {
        self.ceiling.take_if(|(_, cause)| now - cause.at >= FORGET);
        self.session.take_if(|(_, cause)| now - cause.at >= RETEST);
        let is_probing = self.throttle.is_probing();
        let is_old = |slowed: &mut Slowed| !is_probing && now - slowed.cause.at >= FORGET;
        if self.slowed.take_if(is_old).is_some() {
            self.throttle.forget();
        }
        self.senders.expire(now);
        let is_busy = !self.running.is_empty() || !self.waiting.is_empty();
        is_busy || self.throttle.closed_until(now).is_some() || now - self.used < FORGET
    }

    pub(super) fn waiting(&self) -> usize {
        self.waiting.len()
    }

    /// How long the site gets no mail, unless a new sender has some.
    pub(super) fn paused_for(&self, now: Instant) -> Option<Duration> {
        let pause = self.health.pause(now);
        pause.or_else(|| self.senders.sole_pause(now))
    }

    pub(super) fn report(&self, name: &str, now: Instant) -> SiteReport {
        let is_down = self.health.pause(now).is_some();
        let session = self.session.as_ref();
        let sender = self.senders.last_cause(now);
        let causes = [
            ("connections", self.ceiling.as_ref().map(|(_, it)| it)),
            ("messages_per_connection", session.map(|(_, it)| it)),
            ("rate", self.slowed.as_ref().map(|slowed| &slowed.cause)),
            ("pause", self.last_failure.as_ref().filter(|_| is_down)),
            ("sender", sender.as_ref()),
        ];
        let reasons = causes.into_iter().filter_map(|(limit, cause)| {
            cause.map(|cause| Learnt {
                limit,
                reply: cause.reply.clone(),
                age: now - cause.at,
            })
        });
        let interval = self.throttle.interval().filter(|it| !it.is_zero());
        SiteReport {
            name: name.to_owned(),
            running: self.running(),
            waiting: self.waiting.len(),
            connections: self.window(now),
            messages_per_connection: self.messages_per_connection(),
            per_minute: interval.map(|interval| 60.0 / interval.as_secs_f64()),
            paused_for: self.health.pause(now),
            reasons: reasons.collect(),
        }
    }
}
