//! The mail from one of our addresses to one site: what waits, what runs, and the limits in force.

mod learning;
mod stalls;

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use postino_types::{Flow, Scope};
use tokio::time::Instant;

use self::stalls::Stalls;
use super::ceiling::Ceiling;
use super::evidence::Evidence;
use super::pause::Pause;
use super::rate::Rate;
use super::senders::Senders;
use super::throttle::Start;
use super::{Bottleneck, Cause, FORGET, FULL, Learnt, Mail, Postponed};
use crate::feedback::Limits;
use crate::turns::Turns;

/// The waiting room holds this many flows of the greatest length.
const LONG_FLOWS: usize = 2;
/// A flow with fewer waiting messages is admitted to a full room.
const FEW: usize = 2;
/// A limit on messages per connection is tested again after this time. Each connection risks one refusal.
const RETEST: Duration = Duration::from_secs(300);

/// `W` stands for a waiting message.
pub(super) struct Source<W> {
    /// Unset without a source pool.
    address: Option<IpAddr>,
    limits: Limits,
    waiting: Turns<Waiting<W>>,
    /// Refused messages, each with the time from which it may be repeated.
    repeats: Vec<(Instant, Waiting<W>)>,
    /// When the last message comes back that found the waiting room full.
    last_return: Instant,
    running: BTreeMap<u64, Delivery>,
    /// No delivery starts before this time.
    hold: Instant,
    /// How long answered transactions take.
    usual: Duration,
    /// As of the current step.
    stalls: Stalls,

    pause: Pause,
    last_answer: Option<Instant>,
    /// Whether a delivery failed since the last answer.
    is_failing: bool,
    ceiling: Option<(Ceiling, Cause)>,
    session: Option<(u32, Cause)>,
    rate: Rate,
    senders: Senders,
    evidence: Evidence,
    /// The last limit that deferred only its recipient or message.
    narrow: Option<Cause>,
}

struct Waiting<W> {
    mail: Mail,
    since: Instant,
    waiter: W,
}

struct Delivery {
    mail: Mail,
    /// Unset if the learnt rate does not count it.
    start: Option<Start>,
    link: Link,
    /// When its first transaction began.
    began: Option<Instant>,
    has_passed: bool,
}

/// A delivery's use of a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Link {
    /// It waits for one of the process's connections.
    Blocked,
    Unused,
    Open,
    Returned,
}

impl<W> Source<W> {
    pub(super) fn new(address: Option<IpAddr>, limits: Limits, now: Instant) -> Self {
        Self {
            address,
            limits,
            waiting: Turns::default(),
            repeats: Vec::new(),
            last_return: now,
            running: BTreeMap::new(),
            hold: now,
            usual: Duration::ZERO,
            stalls: Stalls::default(),
            pause: Pause::new(limits),
            last_answer: None,
            is_failing: false,
            ceiling: None,
            session: None,
            rate: Rate::default(),
            senders: Senders::new(limits),
            evidence: Evidence::default(),
            narrow: None,
        }
    }

    pub(super) fn address(&self) -> Option<IpAddr> {
        self.address
    }

    /// The scope of a limit for all senders.
    fn widest(&self) -> Scope {
        self.address.map_or(Scope::Site, |_| Scope::Source)
    }

    pub(super) fn ask(&mut self, mail: &Mail, asked: Instant, now: Instant) {
        self.pause.health.ask(asked, now);
        self.senders.ask(mail, asked, now);
    }

    pub(super) fn enter(
        &mut self,
        mail: Mail,
        waiter: W,
        room: usize,
        now: Instant,
    ) -> Result<(), Postponed> {
        if let Some(postponed) = stopped(&self.pause, &self.senders, &mail, now) {
            return Err(postponed);
        }
        let (flow, due) = (mail.flow, self.evidence.repeat_due(&mail));
        let waiting = Waiting {
            mail,
            since: now,
            waiter,
        };
        let own = self.waiting.len_of(flow);
        let capacity = room.saturating_mul(LONG_FLOWS);
        // One customer's accounts may have filled the room.
        let is_full =
            self.waiting.len() >= capacity && !self.waiting.is_below_equal_part(flow, capacity);
        match due {
            Some(due) => self.repeats.push((due, waiting)),
            None if own >= room.max(1) || (is_full && own >= FEW) => {
                return Err(Postponed::crowded(self.stay_away(now)));
            }
            None => self.waiting.push(flow, waiting),
        }
        Ok(())
    }

    pub(super) fn leave(&mut self, has_left: impl Fn(&W) -> bool) {
        self.waiting.retain(|_, it| !has_left(&it.waiter));
        self.repeats.retain(|(_, it)| !has_left(&it.waiter));
    }

    /// How long a message stays away that finds the waiting room full. Such messages come back one by one,
    /// twice as fast as places there become free: the site never runs out of messages, and few of them are
    /// read from the store in vain.
    fn stay_away(&mut self, now: Instant) -> Duration {
        let places = self.waiting.len() as f64;
        let oldest = self.waiting.iter().map(|(_, it)| it.since).min();
        let between = oldest.map_or(FULL, |since| (now - since).div_f64(2.0 * places));
        self.last_return = (self.last_return.max(now) + between).min(now + FULL);
        self.last_return - now
    }

    /// Moves the repeats that are due to the front of their flows. While the site refuses everything, mail
    /// that it has not refused goes first.
    pub(super) fn admit_repeats(&mut self, now: Instant) {
        let is_refusing = self.rate.throttle.streak() > 0;
        let is_due = |(due, it): &mut (Instant, Waiting<W>)| {
            let (flow, rate) = (it.mail.flow, &mut self.rate);
            if *due > now || !rate.spares(flow.sender) {
                return *due <= now && !(is_refusing && self.waiting.len_of(flow) > 0);
            }
            // Other senders may use up a limit on all, so the repeat takes one of their turns.
            let is_open = rate.throttle.closed_until(now).is_none();
            if is_open {
                rate.throttle.delay(now);
            }
            is_open
        };
        let due: Vec<_> = self.repeats.extract_if(.., is_due).collect();
        for (_, waiting) in due.into_iter().rev() {
            self.waiting.push_front(waiting.mail.flow, waiting);
        }
    }

    /// Removes a waiting message that a pause or a stall concerns.
    pub(super) fn send_away(&mut self, now: Instant) -> Option<(W, Postponed)> {
        let stalls = &self.stalls;
        // With a free connection, nothing has to step aside.
        let is_crowded = !stalls.is_empty() && self.running() >= self.window(now);
        if !self.pause.health.is_halted() && self.senders.is_empty() && !is_crowded {
            return None;
        }
        let mut postponed = None;
        let (_, waiting) = self.waiting.pop_if(|_, it| {
            postponed = stopped(&self.pause, &self.senders, &it.mail, now);
            if postponed.is_none() && is_crowded {
                postponed = stalls.stop(&it.mail, self.limits.min_pause);
            }
            postponed.is_some()
        })?;
        Some((waiting.waiter, postponed?))
    }

    /// Starts delivery `number`, if a connection is free and the limits allow a message.
    pub(super) fn start(&mut self, number: u64, now: Instant) -> Option<W> {
        // During a pause, only expiring messages are left.
        let (window, stalls) = (self.window(now).max(1), &self.stalls);
        let most = match stalls.is_empty() {
            true => window,
            false => self.connection_limit().unwrap_or(u32::MAX),
        };
        if now < self.hold || self.running() >= most {
            return None;
        }
        let (rate, senders, running) = (&self.rate, &self.senders, &self.running);
        let is_slowed = |it: &Delivery| rate.applies_to(it.mail.flow.sender);
        let is_closed = rate.throttle.closed_until(now).is_some()
            || (rate.is_probing() && running.values().any(is_slowed));
        if is_closed && rate.is_general() {
            return None;
        }
        let is_ready = |flow: Flow, next: &Waiting<W>| {
            let is_in_the_way = |other: &Delivery| {
                (other.link == Link::Blocked && other.mail.flow == flow)
                    || (!senders.is_empty() && senders.waits_for(&next.mail, &other.mail))
            };
            running.len() - stalls.passed_by(&next.mail) < window as usize
                && !(is_closed && rate.applies_to(flow.sender)
                    || running.values().any(is_in_the_way))
        };
        let mut next = None;
        if rate.is_general() && rate.throttle.streak() > 0 {
            next = self
                .waiting
                .pop_if(|flow, it| !rate.was_met_by(flow.sender) && is_ready(flow, it));
        }
        let (flow, Waiting { mail, waiter, .. }) =
            next.or_else(|| self.waiting.pop_if(is_ready))?;
        self.evidence.start(number, flow.sender);
        let delivery = Delivery {
            mail,
            start: self.rate.start(flow.sender, now),
            link: Link::Unused,
            began: None,
            has_passed: false,
        };
        self.running.insert(number, delivery);
        Some(waiter)
    }

    /// Why [`Self::start`] has started none of the waiting messages; `None` if there are none.
    pub(super) fn bottleneck(&self, now: Instant) -> Option<Bottleneck> {
        if self.waiting() == 0 {
            return None;
        }
        let is_slowed = self.rate.throttle.closed_until(now).is_some() || self.rate.is_probing();
        Some(if now < self.hold || self.pause(now).is_some() {
            Bottleneck::Pause
        } else if self.running() >= self.window(now) {
            Bottleneck::Connections
        } else if is_slowed || self.waiting.is_empty() {
            Bottleneck::Rate
        } else if self.running.values().any(|it| it.link == Link::Blocked) {
            Bottleneck::Process
        } else {
            Bottleneck::Sender
        })
    }

    /// When a message may start without any other event.
    pub(super) fn next_time(&self, now: Instant) -> Option<Instant> {
        let limits = self
            .rate
            .throttle
            .closed_until(now)
            .into_iter()
            .chain([self.hold])
            .chain(self.running.values().filter_map(|it| self.stalls_at(it)));
        let limits = limits.filter(|_| self.waiting() > 0);
        let repeats = self.repeats.iter().map(|(due, _)| *due);
        limits.chain(repeats).filter(|at| *at > now).min()
    }

    pub(super) fn set_link(&mut self, number: u64, link: Link) {
        if let Some(delivery) = self.running.get_mut(&number) {
            delivery.link = link;
        }
    }

    pub(super) fn unblock(&mut self, number: u64, now: Instant) {
        self.set_link(number, Link::Unused);
        if self
            .running
            .get(&number)
            .is_some_and(|it| it.start.is_some())
        {
            self.rate.throttle.delay(now);
        }
    }

    /// Frees the place of a delivery. Returns whether it never used a connection.
    pub(super) fn end(&mut self, number: u64) -> bool {
        let ended = self.running.remove(&number);
        let unused = ended.filter(|it| matches!(it.link, Link::Blocked | Link::Unused));
        if let Some(start) = unused.as_ref().and_then(|it| it.start) {
            self.rate.throttle.refund(start);
        }
        unused.is_some()
    }

    pub(super) fn running(&self) -> u32 {
        u32::try_from(self.running.len()).unwrap_or(u32::MAX)
    }

    pub(super) fn waiting(&self) -> usize {
        self.waiting.len() + self.repeats.len()
    }

    /// Deliveries that may run at once.
    pub(super) fn window(&self, now: Instant) -> u32 {
        let most = self.connection_limit().unwrap_or(u32::MAX);
        self.pause.health.window(now).min(most)
    }

    /// The learnt limit, which counts idle connections too.
    pub(super) fn connection_limit(&self) -> Option<u32> {
        self.ceiling.as_ref().map(|(ceiling, _)| ceiling.limit())
    }

    pub(super) fn open_connections(&self) -> usize {
        let running = self.running.values();
        running.filter(|it| it.link == Link::Open).count()
    }

    pub(super) fn messages_per_connection(&self) -> Option<u32> {
        self.session.as_ref().map(|(messages, _)| *messages)
    }

    /// The learnt time between two starts, for the senders to which it applies.
    pub(super) fn interval(&self) -> Option<Duration> {
        self.rate.throttle.interval()
    }

    /// The pause for all senders.
    pub(super) fn pause(&self, now: Instant) -> Option<Duration> {
        self.pause.health.pause(now)
    }

    pub(super) fn is_down(&self, now: Instant) -> bool {
        self.pause.is_outage && self.pause(now).is_some()
    }

    /// How long the source sends nothing, unless a new sender has mail.
    pub(super) fn paused_for(&self, now: Instant) -> Option<Duration> {
        self.pause(now).or_else(|| self.senders.common_pause(now))
    }

    /// Drops the limits that no reply has confirmed for long.
    pub(super) fn expire(&mut self, now: Instant) {
        self.ceiling.take_if(|(_, cause)| now - cause.at >= FORGET);
        self.session.take_if(|(_, cause)| now - cause.at >= RETEST);
        self.narrow.take_if(|cause| now - cause.at >= FORGET);
        self.rate.expire(now);
        self.senders.expire(now);
        if !self.evidence.expire(now) {
            self.rate.reset_trust();
        }
    }

    pub(super) fn reasons(&self, now: Instant) -> impl Iterator<Item = Learnt> {
        let causes = [
            (
                "connections",
                self.ceiling.as_ref().map(|(_, it)| it.clone()),
            ),
            (
                "messages_per_connection",
                self.session.clone().map(|(_, it)| it),
            ),
            ("rate", self.rate.cause(self.widest())),
            ("pause", self.pause.cause(now).cloned()),
            ("sender", self.senders.last_cause(now)),
            ("recipient", self.narrow.clone()),
        ];
        let source = self.address;
        causes.into_iter().filter_map(move |(limit, cause)| {
            cause.map(|cause| Learnt {
                limit,
                source,
                cause,
            })
        })
    }
}

/// Why a message gets no turn for a while.
fn stopped(all: &Pause, senders: &Senders, mail: &Mail, now: Instant) -> Option<Postponed> {
    all.stops(mail, now).or_else(|| senders.stops(mail, now))
}
