//! The learnt rate of one source at a site: which refusals lower it, and to whom it applies.
//!
//! A limit on the rate and limits on some recipients can have the same wording, and both let some mail pass.
//! They differ in what happens to a repeat: under a rate it passes, and otherwise it is refused while other
//! mail passes. Until repeats have shown which it is, only an unbroken run of refusals counts.

use std::collections::HashSet;
use std::time::Duration;

use postino_types::Scope;
use tokio::time::Instant;

use super::senders::MAX_SENDERS;
use super::throttle::{Start, Throttle};
use super::{Cause, FORGET, Kind, Refusal, SEVERAL};

/// The trust that a repeat adds by passing. A refused one takes 1: a real limit refuses some repeats too.
const PASSED: i32 = 2;
/// From this trust, a single refusal starts a limit. It takes [`SEVERAL`] passes.
const TRUSTED: i32 = 5;
/// From this trust down, refusals are taken to concern their recipients, whatever their wording.
const REFUTED: i32 = -2;
const MIN_TRUST: i32 = -5;
const MAX_TRUST: i32 = 8;

#[derive(Debug, Default)]
pub(super) struct Rate {
    pub(super) throttle: Throttle,
    /// The senders that have met the limit, by `Flow::sender`.
    senders: HashSet<u64>,
    slowed: Option<Slowed>,
    /// How far repeats have shown that the refusals are about the rate.
    trust: i32,
}

/// The last refusal that lowered the rate.
#[derive(Debug)]
struct Slowed {
    cause: Cause,
    /// When the refusals in a row began.
    since: Instant,
    first_guess: Scope,
}

impl Rate {
    /// Whether the limit concerns all senders.
    pub(super) fn is_general(&self) -> bool {
        self.senders.len() >= SEVERAL || self.first_guess() > Some(Scope::Sender)
    }

    /// Whether the site refuses the content, so that an earlier reply does not show that it takes mail.
    pub(super) fn refuses_late(&self) -> bool {
        self.first_guess() == Some(Scope::Message)
    }

    fn first_guess(&self) -> Option<Scope> {
        self.slowed.as_ref().map(|it| it.first_guess)
    }

    pub(super) fn was_met_by(&self, sender: u64) -> bool {
        self.senders.contains(&sender)
    }

    /// Whether the limit also slows other senders than this one.
    pub(super) fn is_shared_by(&self, sender: u64) -> bool {
        self.senders.iter().any(|other| *other != sender)
    }

    pub(super) fn applies_to(&self, sender: u64) -> bool {
        self.throttle.has_learnt() && (self.is_general() || self.was_met_by(sender))
    }

    /// Whether there is a limit, but only for other senders.
    pub(super) fn spares(&self, sender: u64) -> bool {
        self.throttle.has_learnt() && !self.applies_to(sender)
    }

    /// Whether only one delivery to which the limit applies may run.
    pub(super) fn is_probing(&self) -> bool {
        // At the final dot, every other running delivery has sent its data too.
        self.throttle.is_probing() || (self.refuses_late() && self.throttle.streak() > 1)
    }

    /// Counts a start, unless the limit spares its sender.
    pub(super) fn start(&mut self, sender: u64, now: Instant) -> Option<Start> {
        (!self.spares(sender)).then(|| self.throttle.start(now))
    }

    /// The run of refusals, each for new recipients, that lowers a sender's rate.
    pub(super) fn run_needed(&self, sender: u64, refusal: &Refusal, has_backlog: bool) -> usize {
        let is_plain = refusal.kind == Kind::ClientRate && self.trust > REFUTED;
        let is_single = match self.applies_to(sender) {
            true => (is_plain || self.is_trusted()) && !self.throttle.has_fallen(),
            // With a backlog, many more transfers would start before the second refusal.
            false => is_plain && (has_backlog || refusal.scope == Scope::Sender),
        };
        match is_single || (self.trust >= TRUSTED && !self.throttle.has_learnt()) {
            true => 1,
            false if is_plain && !self.applies_to(sender) => 2,
            false => SEVERAL + self.trust.min(0).unsigned_abs() as usize,
        }
    }

    /// Whether a further repeat is likely to pass.
    pub(super) fn is_trusted(&self) -> bool {
        self.trust > 0
    }

    pub(super) fn passed(&mut self, sender: u64, start: Option<Start>, is_repeat: bool) {
        if is_repeat {
            self.trust = (self.trust + PASSED).min(MAX_TRUST);
            if self.throttle.has_learnt() {
                self.include(sender);
            }
        }
        if let Some(start) = start {
            self.throttle.passed(start);
        }
        if self.slowed.is_some() && !self.throttle.has_learnt() {
            self.forget();
        }
    }

    /// A repeat was refused, and the next message passed.
    pub(super) fn doubt(&mut self) {
        self.trust = (self.trust - 1).max(MIN_TRUST);
        if self.trust <= REFUTED && self.first_guess() <= Some(Scope::Sender) {
            self.forget();
        }
    }

    /// Makes the limit apply to a sender.
    pub(super) fn include(&mut self, sender: u64) {
        if self.senders.len() < MAX_SENDERS {
            self.senders.insert(sender);
        }
    }

    /// A pause takes the place of a sender's limit.
    pub(super) fn exclude(&mut self, sender: u64) {
        self.senders.remove(&sender);
        self.throttle.release();
        if self.senders.is_empty() {
            self.forget();
        }
    }

    /// Lowers the rate. Returns for how long the site has refused everything, unless the refusal is no news.
    pub(super) fn lower(
        &mut self,
        start: Option<Start>,
        refusal: &Refusal,
        max_hold: Duration,
        now: Instant,
    ) -> Option<Duration> {
        let start = match start {
            Some(start) => start,
            None if self.throttle.has_learnt() && refusal.scope <= Scope::Sender => {
                self.throttle.widen();
                return None;
            }
            None => self.throttle.start(now),
        };
        let streak = self.throttle.refused(start, max_hold, now)?;
        self.trust = self.trust.max(REFUTED + 1);
        let earlier = self.slowed.as_ref().filter(|_| streak > 1);
        let since = earlier.map_or(now, |slowed| slowed.since);
        self.slowed = Some(Slowed {
            cause: Cause::new(refusal, Scope::Sender, now),
            since,
            first_guess: refusal.scope,
        });
        Some(now - since)
    }

    /// Why there is a limit. `widest` is its scope if it concerns all senders.
    pub(super) fn cause(&self, widest: Scope) -> Option<Cause> {
        let mut cause = self.slowed.as_ref()?.cause.clone();
        if self.is_general() {
            (cause.scope, cause.address) = (widest, String::new());
        }
        Some(cause)
    }

    pub(super) fn forget(&mut self) {
        self.throttle.forget();
        self.senders.clear();
        self.slowed = None;
        self.trust = self.trust.min(0);
    }

    /// Drops a limit that no reply has confirmed for long.
    pub(super) fn expire(&mut self, now: Instant) {
        if self
            .slowed
            .as_ref()
            .is_some_and(|it| now - it.cause.at >= FORGET)
        {
            self.forget();
        }
    }

    /// The refusals on which the trust rests are forgotten.
    pub(super) fn reset_trust(&mut self) {
        self.trust = 0;
    }
}
