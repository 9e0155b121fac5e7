//! The senders that a site has refused. Each is paused by itself, by the rule for a site that is down.

use std::collections::{HashMap, HashSet};
use std::time::Duration;

use postino_types::Scope;
use tokio::time::Instant;

use super::pause::Pause;
use super::{Cause, FORGET, Kind, Mail, Postponed, Refusal, SEVERAL};
use crate::feedback::{Concurrency, Limits};

/// This many refusals in a row make a cohort.
const COHORT: u32 = 5;
/// Further senders are not tracked.
pub(super) const MAX_SENDERS: usize = 1000;

/// Whose mail is refused.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
enum Who {
    /// All mail of one `Flow::sender`.
    Flow(u64),
    /// One envelope sender. A flow may be a whole domain, in which anyone can forge an address.
    Address(u64),
}

impl Who {
    fn of(mail: &Mail) -> [Self; 2] {
        [Self::Flow(mail.flow.sender), Self::Address(mail.address)]
    }
}

/// The senders whose last delivery was refused.
#[derive(Debug)]
pub(super) struct Senders {
    limits: Limits,
    refused: HashMap<Who, Pause>,
    /// Who was refused since a delivery passed.
    since_pass: HashSet<Who>,
    /// How many of them met a rate limit, and that number at the last pause of the site.
    limited: usize,
    blamed: usize,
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
            since_pass: HashSet::new(),
            limited: 0,
            blamed: 0,
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.refused.is_empty()
    }

    pub(super) fn passed(&mut self, mail: &Mail) {
        for who in Who::of(mail) {
            self.refused.remove(&who);
        }
        self.since_pass.clear();
        (self.limited, self.blamed) = (0, 0);
    }

    pub(super) fn is_refused(&self, sender: u64) -> bool {
        self.refused.contains_key(&Who::Flow(sender))
    }

    /// Whether the sender's last delivery was refused, and only other senders have passed since.
    pub(super) fn is_singled_out(&self, mail: &Mail) -> bool {
        let who = Who::Flow(mail.flow.sender);
        self.refused.contains_key(&who) && !self.since_pass.contains(&who)
    }

    /// Records a refusal. Returns the sender's state, for the caller to count it or to begin a pause.
    pub(super) fn note(
        &mut self,
        mail: &Mail,
        refusal: &Refusal,
        now: Instant,
    ) -> Option<&mut Concurrency> {
        let who = match refusal.kind {
            Kind::Sender => Who::Address(mail.address),
            _ => Who::Flow(mail.flow.sender),
        };
        if self.refused.len() >= MAX_SENDERS && !self.refused.contains_key(&who) {
            self.retain(|known| known.health.is_halted());
            if self.refused.len() >= MAX_SENDERS {
                return None;
            }
        }
        self.limited += usize::from(self.since_pass.insert(who) && refusal.kind.is_rate());
        let known = self
            .refused
            .entry(who)
            .or_insert_with(|| Pause::new(self.limits));
        known.note(refusal, Scope::Sender, now);
        Some(&mut known.health)
    }

    /// Whether the rate limits since the last pass justify a pause of the site. Each further pause takes a
    /// further sender, so the refused ones cannot use up the probes.
    pub(super) fn blame_site(&mut self) -> bool {
        let before = std::mem::replace(&mut self.blamed, self.limited);
        self.limited >= SEVERAL && self.limited > before
    }

    /// See [`Concurrency::ask`].
    pub(super) fn ask(&mut self, mail: &Mail, asked: Instant, now: Instant) {
        for who in Who::of(mail) {
            if let Some(known) = self.refused.get_mut(&who) {
                known.health.ask(asked, now);
            }
        }
    }

    fn of(&self, mail: &Mail) -> impl Iterator<Item = &Pause> {
        Who::of(mail)
            .into_iter()
            .filter_map(|who| self.refused.get(&who))
    }

    pub(super) fn stops(&self, mail: &Mail, now: Instant) -> Option<Postponed> {
        self.of(mail).find_map(|known| known.stops(mail, now))
    }

    /// Whether a message must wait for a running one: after a pause, a sender has one delivery at a time.
    pub(super) fn waits_for(&self, mail: &Mail, running: &Mail) -> bool {
        let mut pairs = Who::of(mail).into_iter().zip(Who::of(running));
        pairs.any(|(who, other)| {
            who == other
                && self
                    .refused
                    .get(&who)
                    .is_some_and(|it| it.health.is_halted())
        })
    }

    /// Whether all mail of the flow's sender was paused, and none has passed since.
    pub(super) fn is_halted(&self, mail: &Mail) -> bool {
        let known = self.refused.get(&Who::Flow(mail.flow.sender));
        known.is_some_and(|it| it.health.is_halted())
    }

    /// For how long all senders that were tried lately are paused. The site gets no mail meanwhile.
    pub(super) fn common_pause(&self, now: Instant) -> Option<Duration> {
        let left = |who| self.refused.get(who)?.health.pause(now);
        self.since_pass.iter().map(left).min()?
    }

    /// The cause of the latest pause of any sender, with the envelope sender before the reply.
    pub(super) fn last_cause(&self, now: Instant) -> Option<Cause> {
        let causes = self.refused.values().filter_map(|known| known.cause(now));
        let last = causes.max_by_key(|cause| cause.at)?;
        Some(Cause {
            reply: format!("from <{}>: {}", last.address, last.reply),
            ..last.clone()
        })
    }

    /// Forgets the senders that have not come back since their pause.
    pub(super) fn expire(&mut self, now: Instant) {
        let keep = self.limits.max_pause + FORGET;
        self.retain(|known| known.cause.as_ref().is_some_and(|it| now - it.at < keep));
    }

    fn retain(&mut self, keep: impl Fn(&Pause) -> bool) {
        self.refused.retain(|_, known| keep(known));
        self.since_pass.retain(|who| self.refused.contains_key(who));
    }
}
