//! The senders that a site has refused. Each is paused by itself, by the rule for a site that is down.

use std::collections::HashMap;
use std::time::Duration;

use postino_types::{Reply, ReversePath};
use tokio::time::Instant;

use super::{Cause, FORGET};
use crate::feedback::{Concurrency, Limits, Signal};

/// This many refusals in a row make a cohort.
const COHORT: u32 = 5;
/// Further senders are not tracked.
const MAX_SENDERS: usize = 1000;

/// The senders whose last delivery was refused, by `Flow::sender`.
#[derive(Debug)]
pub(super) struct Senders {
    limits: Limits,
    refused: HashMap<u64, Refused>,
    /// Deliveries of all senders that passed.
    passes: u64,
    /// Who was refused since a delivery passed.
    since_pass: Since,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Since {
    Nobody,
    One(u64),
    Several,
}

#[derive(Debug)]
struct Refused {
    health: Concurrency,
    cause: Cause,
    /// The envelope sender of the last refused message.
    address: String,
    /// [`Senders::passes`] at the last refusal.
    passes: u64,
}

impl Senders {
    pub(super) fn new(limits: Limits) -> Self {
        Self {
            limits: Limits {
                initial: COHORT,
                most: COHORT,
                ..limits
            },
            refused: HashMap::new(),
            passes: 0,
            since_pass: Since::Nobody,
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.refused.is_empty()
    }

    /// The site took part in a delivery of this sender.
    pub(super) fn passed(&mut self, sender: u64) {
        self.refused.remove(&sender);
        self.passes += 1;
        self.since_pass = Since::Nobody;
    }

    pub(super) fn has_any_passed(&self) -> bool {
        self.passes > 0
    }

    /// Records a refusal. Returns whether the sender was also refused before, and only others passed since.
    pub(super) fn note(
        &mut self,
        sender: u64,
        address: &ReversePath,
        reply: &Reply,
        now: Instant,
    ) -> bool {
        self.since_pass = match self.since_pass {
            Since::Nobody => Since::One(sender),
            Since::One(other) if other == sender => Since::One(sender),
            Since::One(_) | Since::Several => Since::Several,
        };
        let (cause, passes) = (Cause::new(reply, now), self.passes);
        if let Some(known) = self.refused.get_mut(&sender) {
            known.cause = cause;
            known.address = address.to_string();
            return std::mem::replace(&mut known.passes, passes) != passes;
        }
        if self.refused.len() < MAX_SENDERS {
            let refused = Refused {
                health: Concurrency::new(self.limits),
                cause,
                address: address.to_string(),
                passes,
            };
            self.refused.insert(sender, refused);
        }
        false
    }

    /// Whether the refusals since the last pass concern several senders, and so the site.
    pub(super) fn are_several(&self) -> bool {
        self.since_pass == Since::Several
    }

    /// Counts a noted refusal towards the sender's pause.
    pub(super) fn fail(&mut self, sender: u64, now: Instant) {
        if let Some(known) = self.refused.get_mut(&sender) {
            known.health.learn(Signal::Failed, 1, now);
        }
    }

    /// Pauses a noted sender at once.
    pub(super) fn halt(&mut self, sender: u64, now: Instant) {
        if let Some(known) = self.refused.get_mut(&sender) {
            known.health.halt(now);
        }
    }

    /// See [`Concurrency::ask`].
    pub(super) fn ask(&mut self, sender: u64, asked: Instant, now: Instant) {
        if let Some(known) = self.refused.get_mut(&sender) {
            known.health.ask(asked, now);
        }
    }

    /// The rest of the sender's pause, and its cause.
    pub(super) fn pause(&self, sender: u64, now: Instant) -> Option<(Duration, &Cause)> {
        let known = self.refused.get(&sender)?;
        Some((known.health.pause(now)?, &known.cause))
    }

    /// The pause of the only sender that was tried lately. The site gets no mail meanwhile.
    pub(super) fn sole_pause(&self, now: Instant) -> Option<Duration> {
        match self.since_pass {
            Since::One(sender) => self.pause(sender, now).map(|(left, _)| left),
            Since::Nobody | Since::Several => None,
        }
    }

    /// The cause of the latest pause of any sender, with the envelope sender before the reply.
    pub(super) fn last_cause(&self, now: Instant) -> Option<Cause> {
        let all = self.refused.values();
        let paused = all.filter(|known| known.health.pause(now).is_some());
        let last = paused.max_by_key(|known| known.cause.at)?;
        Some(Cause {
            reply: format!("from <{}>: {}", last.address, last.cause.reply),
            at: last.cause.at,
        })
    }

    /// Whether the sender may have only one delivery at a time, as after a pause.
    pub(super) fn is_probing(&self, sender: u64, now: Instant) -> bool {
        let known = self.refused.get(&sender);
        known.is_some_and(|known| known.health.window(now) <= 1)
    }

    /// Forgets the senders that have not come back since their pause.
    pub(super) fn expire(&mut self, now: Instant) {
        let keep = self.limits.max_pause + FORGET;
        self.refused.retain(|_, known| now - known.cause.at < keep);
    }
}
