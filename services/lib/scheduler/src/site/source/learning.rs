//! What a site's replies mean for the limits of a source. Each refusal gets the narrowest scope that explains it.

use std::collections::BTreeSet;
use std::time::Duration;

use postino_types::{Reply, ReplyClass, Scope};
use tokio::time::Instant;

use super::{Link, Source};
use crate::feedback::Signal;
use crate::site::ceiling::Ceiling;
use crate::site::evidence::Novelty;
use crate::site::throttle::Start;
use crate::site::{Cause, Kind, Mail, REPEATS, Refusal, Retry, SEVERAL};

/// A site that answered within this time counts as working.
const WORKING: Duration = Duration::from_secs(30);
/// Time for a site to notice that we closed a connection.
const CLOSING: Duration = Duration::from_millis(200);
/// A sender is paused after this many transactions in a row without a reply, each for a new message and new recipients.
const DROPPED: usize = 10;

/// A refusal, and the delivery that got it.
struct Refused<'a> {
    refusal: &'a Refusal,
    number: u64,
    mail: Mail,
    start: Option<Start>,
    now: Instant,
}

impl<W> Source<W> {
    /// A host took part in a delivery, and named no limit.
    pub(in crate::site) fn answered(&mut self, number: u64, now: Instant) {
        self.time(number, now);
        let running = self.running();
        self.pause.health.learn(Signal::Answered, running, now);
        self.note_answer(now);
        if let Some((ceiling, _)) = &mut self.ceiling {
            ceiling.answered(running);
        }
        let most = self.limits.most;
        self.ceiling.take_if(|(ceiling, _)| ceiling.limit() >= most);
        if !self.rate.refuses_late() {
            self.passed(number);
        }
    }

    /// Ends an outage, without adding a connection.
    fn note_answer(&mut self, now: Instant) {
        if std::mem::take(&mut self.pause.is_outage) {
            self.pause.health.learn(Signal::Answered, 0, now);
        }
        (self.is_failing, self.last_answer) = (false, Some(now));
    }

    /// Counts a delivery, once, as refused neither for the rate nor for its sender.
    pub(in crate::site) fn passed(&mut self, number: u64) {
        let Some(delivery) = self.running.get_mut(&number) else {
            return;
        };
        if !std::mem::replace(&mut delivery.has_passed, true) {
            self.senders.passed(&delivery.mail);
            let sender = delivery.mail.flow.sender;
            let is_repeat = self.evidence.passed(number, &delivery.mail);
            self.rate.passed(sender, delivery.start, is_repeat);
            self.compare(number, sender);
        }
    }

    /// The sender whose deliveries are compared with each other; `None` if the rate is that of all.
    fn peers(&self, sender: u64) -> Option<u64> {
        (!self.rate.is_general()).then_some(sender)
    }

    /// Doubts the rate if a delivery and its neighbour speak against it. Mail outside a limit says nothing of it.
    fn compare(&mut self, number: u64, sender: u64) {
        if !self.rate.spares(sender) && self.evidence.refutes_rate(number, self.peers(sender)) {
            self.rate.doubt();
        }
    }

    pub(in crate::site) fn session_full(&mut self, messages: u32, reply: &Reply, now: Instant) {
        let cause = Cause {
            reply: reply.to_string(),
            scope: self.widest(),
            address: String::new(),
            at: now,
        };
        self.session = Some((messages.max(1), cause));
    }

    pub(in crate::site) fn refused(
        &mut self,
        number: u64,
        refusal: &Refusal,
        idle: usize,
        now: Instant,
    ) -> (Retry, Scope) {
        let Some(delivery) = self.running.get_mut(&number) else {
            return (Retry::Defer, refusal.scope);
        };
        delivery.link = Link::Returned;
        let refused = Refused {
            refusal,
            number,
            mail: delivery.mail.clone(),
            start: delivery.start,
            now,
        };
        if !matches!(refusal.kind, Kind::NoSession | Kind::Connection) {
            self.note_answer(now);
        }
        match refusal.kind {
            Kind::NoSession => self.failed(&refused),
            Kind::Connection => return (self.refused_connection(&refused, idle), self.widest()),
            Kind::Rate | Kind::ClientRate if refusal.scope > Scope::Sender => {
                return self.slow_down(&refused);
            }
            Kind::Rate | Kind::ClientRate => return self.refused_for_rate(&refused),
            Kind::Sender if refusal.is_repeat => {}
            Kind::Sender => self.count_for_sender(&refused),
            Kind::Closing => self.narrow = Some(Cause::new(refusal, refusal.scope, now)),
            Kind::Dropped => self.dropped(&refused),
        }
        (Retry::Defer, refusal.scope)
    }

    /// No host of the site took part in a delivery.
    fn failed(&mut self, &Refused { refusal, now, .. }: &Refused<'_>) {
        if ReplyClass::of(&refusal.reply.to_string()) != ReplyClass::TooManyConnections {
            // The site may be down rather than full, which takes long to find out over one connection.
            self.ceiling = None;
        }
        self.pause.note(refusal, self.widest(), now);
        self.pause.is_outage = true;
        self.pause.health.learn(Signal::Failed, 1, now);
        self.is_failing = true;
    }

    fn refused_connection(&mut self, refused: &Refused<'_>, idle: usize) -> Retry {
        let now = refused.now;
        let cause = Cause::new(refused.refusal, self.widest(), now);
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
            (self.is_failing, self.hold) = (true, now + CLOSING);
            return Retry::Again;
        }
        // A host that has accepted MAIL is not down.
        if refused.refusal.scope >= Scope::Sender {
            self.failed(refused);
        }
        Retry::Defer
    }

    /// Each such transaction may cost a timeout, so a long run of them pauses its sender.
    fn dropped(&mut self, refused: &Refused<'_>) {
        let &Refused {
            refusal,
            number,
            ref mail,
            now,
            ..
        } = refused;
        self.narrow = Some(Cause::new(refusal, refusal.scope, now));
        self.evidence.refused(number, mail, refusal, now);
        if self.evidence.run(number, Some(mail.flow.sender)).len() >= DROPPED {
            self.pause_sender(refused);
        }
    }

    /// A rate reply in a transaction, which at first concerns only its message.
    fn refused_for_rate(&mut self, refused: &Refused<'_>) -> (Retry, Scope) {
        let &Refused {
            refusal,
            number,
            ref mail,
            now,
            ..
        } = refused;
        let sender = mail.flow.sender;
        // With a pass, the site took the message for other recipients.
        let is_partial = self.running.get(&number).is_some_and(|it| it.has_passed);
        let (times, is_again) = match self.evidence.refused(number, mail, refusal, now) {
            Novelty::New if self.widens(refused, is_partial) => {
                let (retry, scope) = self.slow_down(refused);
                if retry == Retry::Again {
                    self.evidence.repeat(mail, refusal, 1, now);
                }
                return (retry, scope);
            }
            Novelty::New => (1, true),
            Novelty::Recipient => (1, false),
            // Under a proven limit, a repeat is refused like any other message.
            Novelty::Repeat(2)
                if refusal.kind == Kind::ClientRate
                    && self.rate.is_trusted()
                    && self.rate.applies_to(sender) =>
            {
                self.evidence.repeat(mail, refusal, 2, now);
                return self.slow_down(refused);
            }
            Novelty::Repeat(times) => {
                self.compare(number, sender);
                let may_pass = self.rate.applies_to(sender) || self.rate.is_trusted();
                (times, times <= REPEATS && may_pass)
            }
        };
        self.discount(refused);
        if is_again {
            self.evidence.repeat(mail, refusal, times, now);
            return (Retry::Again, refusal.scope);
        }
        self.narrow = Some(Cause::new(refusal, refusal.scope, now));
        (Retry::Defer, refusal.scope)
    }

    /// Whether a refusal of new recipients shows a limit on its sender, or on more.
    fn widens(&mut self, refused: &Refused<'_>, is_partial: bool) -> bool {
        let (sender, number) = (refused.mail.flow.sender, refused.number);
        let has_backlog = self.waiting.len_of(refused.mail.flow) > 0;
        let needed = self.rate.run_needed(sender, refused.refusal, has_backlog);
        if needed == 1 || is_partial {
            return needed == 1;
        }
        let peers = self.peers(sender);
        let is_tested = self.rate.applies_to(sender) && self.rate.throttle.has_fallen();
        if self.is_probe(&refused.mail)
            || self.evidence.run(number, peers).len() >= needed
            || (is_tested && self.evidence.is_dense(number, peers))
        {
            return true;
        }
        // Many senders may each have few messages.
        let mut senders = BTreeSet::from_iter(self.evidence.run(number, None));
        senders.retain(|sender| !self.senders.is_refused(*sender));
        let are_several = senders.len() >= needed.max(SEVERAL);
        if are_several {
            senders.iter().for_each(|sender| self.rate.include(*sender));
        }
        are_several
    }

    /// Whether the delivery follows a pause that was no outage.
    fn is_probe(&self, mail: &Mail) -> bool {
        self.pause.health.is_halted() || self.senders.is_halted(mail)
    }

    /// Lowers the rate for the sender, or pauses if nothing passes.
    fn slow_down(&mut self, refused: &Refused<'_>) -> (Retry, Scope) {
        let &Refused {
            refusal,
            ref mail,
            now,
            ..
        } = refused;
        let (sender, min_pause) = (mail.flow.sender, self.limits.min_pause);
        // Before MAIL, the site cannot know the sender.
        let is_general = refusal.scope > Scope::Sender;
        let mut is_lasting = self.is_probe(mail);
        if !is_lasting && self.senders.is_singled_out(mail) && self.rate.is_shared_by(sender) {
            // The limit is on this sender, so the others need not slow down.
            self.discount(refused);
            self.count_for_sender(refused);
        } else if !is_lasting {
            if !is_general {
                self.rate.include(sender);
                self.senders.note(mail, refusal, now);
            }
            let refusing_for = self.rate.lower(refused.start, refusal, min_pause, now);
            // A site that took mail may only be waiting for its next counting period.
            is_lasting = self.rate.throttle.is_probing()
                && refusing_for
                    .is_some_and(|it| it >= min_pause || !self.evidence.has_any_passed());
        }
        if is_lasting && !is_general {
            self.pause_sender(refused);
        }
        if is_lasting && (is_general || self.senders.blame_site()) {
            self.pause.note(refusal, self.widest(), now);
            self.pause.health.halt(now);
            self.rate.forget();
            return (Retry::Defer, self.widest());
        }
        if is_lasting || self.senders.is_halted(mail) {
            self.rate.exclude(sender);
            return (Retry::Defer, Scope::Sender);
        }
        match self.rate.is_general() {
            true => (Retry::Again, self.widest()),
            false => (Retry::Again, Scope::Sender),
        }
    }

    fn discount(&mut self, refused: &Refused<'_>) {
        if let Some(start) = refused.start {
            self.rate.throttle.discount(start);
        }
    }

    fn count_for_sender(&mut self, refused: &Refused<'_>) {
        if let Some(health) = self
            .senders
            .note(&refused.mail, refused.refusal, refused.now)
        {
            health.learn(Signal::Failed, 1, refused.now);
        }
    }

    fn pause_sender(&mut self, refused: &Refused<'_>) {
        if let Some(health) = self
            .senders
            .note(&refused.mail, refused.refusal, refused.now)
        {
            health.halt(refused.now);
        }
    }
}
