//! One site: whose turn it is, and what its replies mean (see `decisions/refusal-scopes.md`).
//!
//! Configured limits hold for the whole site. Pauses and learnt limits belong to one source address.

mod ceiling;
mod evidence;
mod mail;
mod pause;
mod rate;
mod report;
mod senders;
#[cfg(test)]
mod simulation;
mod source;
mod throttle;

use std::net::IpAddr;
use std::time::Duration;

use postino_types::{Reply, Scope};
use tokio::time::Instant;

pub use self::mail::{Bottleneck, Kind, Mail, Postponed, Refusal, Retry};
pub use self::report::{Cause, Learnt, SiteReport};
use self::source::{Link, Source};
use self::throttle::{Start, Throttle};
use crate::feedback::Limits;

/// A site without work is forgotten after this time, and so is a limit that no reply confirms.
pub const FORGET: Duration = Duration::from_secs(600);
/// How long a message stays away from a site with a full waiting room, at most.
pub const FULL: Duration = Duration::from_secs(5);
/// How often a refused message waits for another turn, at most. Then it is deferred.
pub const REPEATS: u32 = 5;
/// A scope widens when this many different recipients or senders meet a limit.
const SEVERAL: usize = 3;

/// The limits that an operator set for a site.
#[derive(Debug, Clone, Copy, Default)]
pub struct Configured {
    /// The most deliveries at once. It replaces the default maximum.
    pub connections: Option<u32>,
    /// The shortest time between the starts of two deliveries.
    pub interval: Option<Duration>,
}

/// Identifies a running delivery.
#[derive(Debug, Clone, Copy)]
pub struct Ticket {
    number: u64,
    /// An index of [`Site::sources`].
    source: usize,
    start: Start,
}

/// What to do next.
pub enum Step<W> {
    /// The waiter has its turn, until [`Site::end`].
    Start(W, Ticket),
    /// The waiter gets no turn, and must come back later.
    SendAway(W, Postponed),
    /// Nothing, until a delivery ends or arrives, or until this time.
    Wait(Option<Instant>),
}

/// How many idle connections fit beside those in use.
#[derive(Debug, Clone, Copy)]
pub struct MaxIdle {
    /// From the delivery's source address.
    pub source: usize,
    /// From all source addresses together.
    pub all: usize,
}

/// The state of one site; `W` stands for a waiting message.
pub struct Site<W> {
    limits: Limits,
    connections: Option<u32>,
    /// The configured rate.
    throttle: Throttle,
    /// Only grows, up to the size of a pool.
    sources: Vec<Source<W>>,
    /// The sources take turns.
    last_source: usize,
    last_number: u64,
    used: Instant,
    /// As of the last [`Step::Wait`].
    bottleneck: Option<Bottleneck>,
}

impl<W> Site<W> {
    /// A site with no deliveries and no learnt limits.
    pub fn new(limits: Limits, configured: Configured, now: Instant) -> Self {
        Self {
            limits: Limits {
                most: configured.connections.unwrap_or(limits.most).max(1),
                ..limits
            },
            connections: configured.connections,
            throttle: Throttle::new(configured.interval),
            sources: Vec::with_capacity(1),
            last_source: 0,
            last_number: 0,
            used: now,
            bottleneck: None,
        }
    }

    fn source(&mut self, address: Option<IpAddr>, now: Instant) -> &mut Source<W> {
        let known = self.sources.iter().position(|it| it.address() == address);
        let index = known.unwrap_or_else(|| {
            self.sources.push(Source::new(address, self.limits, now));
            self.sources.len() - 1
        });
        &mut self.sources[index]
    }

    /// An operator asked at a time for this delivery, which ends earlier pauses.
    pub fn ask(&mut self, mail: &Mail, asked: Instant, now: Instant) {
        self.source(mail.source, now).ask(mail, asked, now);
    }

    /// Adds a waiting message, unless it is paused or finds no room. All lease holders together bring at most
    /// `room` messages.
    pub fn enter(
        &mut self,
        mail: Mail,
        waiter: W,
        room: usize,
        now: Instant,
    ) -> Result<(), Postponed> {
        self.used = now;
        self.source(mail.source, now).enter(mail, waiter, room, now)
    }

    /// Removes the messages that no longer wait.
    pub fn leave(&mut self, has_left: impl Fn(&W) -> bool) {
        for source in &mut self.sources {
            source.leave(&has_left);
        }
    }

    /// The next step. A turn is granted only if a connection is free and the rate allows it.
    pub fn step(&mut self, now: Instant) -> Step<W> {
        for source in &mut self.sources {
            source.admit_repeats(now);
            source.find_stalls(now);
            if let Some((waiter, postponed)) = source.send_away(now) {
                return Step::SendAway(waiter, postponed);
            }
        }
        if self.waiting() == 0 || self.running() >= self.limits.most {
            self.bottleneck = (self.waiting() > 0).then_some(Bottleneck::Connections);
            return Step::Wait(None);
        }
        if let Some(until) = self.throttle.closed_until(now) {
            self.bottleneck = Some(Bottleneck::Rate);
            return Step::Wait(Some(until));
        }
        let (number, sources) = (self.last_number + 1, self.sources.len());
        for offset in 1..=sources {
            let source = (self.last_source + offset) % sources;
            if let Some(waiter) = self.sources[source].start(number, now) {
                (self.last_number, self.last_source) = (number, source);
                let start = self.throttle.start(now);
                return Step::Start(
                    waiter,
                    Ticket {
                        number,
                        source,
                        start,
                    },
                );
            }
        }
        self.bottleneck = self.sources.iter().find_map(|it| it.bottleneck(now));
        Step::Wait(self.sources.iter().filter_map(|it| it.next_time(now)).min())
    }

    /// After a [`Step::Start`], the limit that has just let the message pass. `None` if no message had to wait.
    pub fn bottleneck(&self) -> Option<Bottleneck> {
        self.bottleneck
    }

    /// Grants its flow no further turn until this delivery has one of the process's connections. With one
    /// delivery each in that line, the flow's sites take turns.
    pub fn block(&mut self, ticket: Ticket) {
        self.sources[ticket.source].set_link(ticket.number, Link::Blocked);
    }

    /// Ends [`Site::block`]. The interval until the next start counts from `now`.
    pub fn unblock(&mut self, ticket: Ticket, now: Instant) {
        self.sources[ticket.source].unblock(ticket.number, now);
        self.throttle.delay(now);
    }

    /// Frees the place of a delivery.
    pub fn end(&mut self, ticket: Ticket, now: Instant) {
        self.used = now;
        if self.sources[ticket.source].end(ticket.number) {
            self.throttle.refund(ticket.start);
        }
    }

    /// A delivery takes or opens a connection.
    pub fn connect(&mut self, ticket: Ticket) -> MaxIdle {
        self.set_link(ticket, Link::Open)
    }

    /// A delivery has a session, and begins a transaction.
    pub fn begin(&mut self, ticket: Ticket, now: Instant) {
        self.sources[ticket.source].begin(ticket.number, now);
    }

    /// A delivery leaves its connection idle.
    pub fn disconnect(&mut self, ticket: Ticket) -> MaxIdle {
        self.set_link(ticket, Link::Returned)
    }

    fn set_link(&mut self, ticket: Ticket, link: Link) -> MaxIdle {
        let left = |limit: Option<u32>, open: usize| {
            limit.map_or(usize::MAX, |limit| (limit as usize).saturating_sub(open))
        };
        let own = &mut self.sources[ticket.source];
        own.set_link(ticket.number, link);
        MaxIdle {
            source: left(own.connection_limit(), own.open_connections()),
            all: left(
                self.connections,
                self.sources.iter().map(Source::open_connections).sum(),
            ),
        }
    }

    /// A host took part in a delivery, and named no limit.
    pub fn answered(&mut self, ticket: Ticket, now: Instant) {
        self.sources[ticket.source].answered(ticket.number, now);
    }

    /// A host accepted the final dot.
    pub fn delivered(&mut self, ticket: Ticket) {
        self.sources[ticket.source].passed(ticket.number);
    }

    /// Learns from a refusal, while `idle` unused connections of its source are open. Returns what becomes of
    /// the message, and whom the refusal is now taken to concern.
    pub fn refused(
        &mut self,
        ticket: Ticket,
        refusal: &Refusal,
        idle: usize,
        now: Instant,
    ) -> (Retry, Scope) {
        self.sources[ticket.source].refused(ticket.number, refusal, idle, now)
    }

    /// The site took only `messages` on one connection.
    pub fn session_full(&mut self, ticket: Ticket, messages: u32, reply: &Reply, now: Instant) {
        self.sources[ticket.source].session_full(messages, reply, now);
    }

    /// The limit that was learnt for the delivery's source address, if any.
    pub fn messages_per_connection(&self, ticket: Ticket) -> Option<u32> {
        self.sources[ticket.source].messages_per_connection()
    }

    /// Whether a source is paused because it gets no session.
    pub fn is_down(&self, address: Option<IpAddr>, now: Instant) -> bool {
        let mut sources = self.sources.iter();
        sources.any(|it| it.address() == address && it.is_down(now))
    }

    /// Drops the limits that no reply has confirmed for long. Returns whether the site is still needed.
    pub fn expire(&mut self, now: Instant) -> bool {
        for source in &mut self.sources {
            source.expire(now);
        }
        let is_busy = self.running() > 0 || self.waiting() > 0;
        is_busy || self.throttle.closed_until(now).is_some() || now - self.used < FORGET
    }

    fn running(&self) -> u32 {
        self.sources.iter().map(Source::running).sum()
    }

    /// The number of deliveries that wait for a turn, over all source addresses.
    pub fn waiting(&self) -> usize {
        self.sources.iter().map(Source::waiting).sum()
    }

    /// How long the site gets no mail, unless a new sender has some.
    pub fn paused_for(&self, now: Instant) -> Option<Duration> {
        self.sources.iter().map(|it| it.paused_for(now)).min()?
    }

    /// The site's load and limits at `now`, over all source addresses.
    pub fn report(&self, name: &str, now: Instant) -> SiteReport {
        let sources = || self.sources.iter();
        let per_minute = |interval: Option<Duration>| Some(60.0 / interval?.as_secs_f64());
        let learnt: Option<f64> = sources().map(|it| per_minute(it.interval())).sum();
        let rates = learnt
            .into_iter()
            .chain(per_minute(self.throttle.interval()));
        let windows = sources().map(|it| it.window(now));
        SiteReport {
            name: name.to_owned(),
            running: self.running(),
            waiting: self.waiting(),
            connections: windows.fold(0, u32::saturating_add).min(self.limits.most),
            messages_per_connection: sources().filter_map(Source::messages_per_connection).min(),
            per_minute: rates.filter(|it| it.is_normal()).reduce(f64::min),
            paused_for: sources().map(|it| it.pause(now)).min().flatten(),
            reasons: sources().flat_map(|it| it.reasons(now)).collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_has_waited_for_the_limit_that_lifts_last() {
        let (start, second) = (Instant::now(), Duration::from_secs(1));
        let limits = Limits {
            initial: 1,
            most: 1,
            failed_cohorts: 1,
            min_pause: second,
            max_pause: second,
        };
        let configured = Configured {
            connections: Some(1),
            interval: Some(second * 10),
        };
        for (length, expected) in [(1, Bottleneck::Rate), (20, Bottleneck::Connections)] {
            let mut site = Site::new(limits, configured, start);
            for waiter in 0..2 {
                assert_eq!(site.enter(Mail::default(), waiter, 10, start), Ok(()));
            }
            let Step::Start(0, first) = site.step(start) else {
                panic!("the first has no turn");
            };
            assert_eq!(site.bottleneck(), None);
            site.connect(first);
            assert!(matches!(site.step(start), Step::Wait(_)));
            let mut now = start + second * length;
            site.end(first, now);
            while let Step::Wait(until) = site.step(now) {
                now = until.expect("the time of the next start");
            }
            assert_eq!(site.bottleneck(), Some(expected));
        }
    }
}
