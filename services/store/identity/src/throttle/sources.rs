//! The networks and browsers that an account knows in memory, and their failures.

use std::collections::VecDeque;
use std::mem::discriminant;
use std::time::{Duration, Instant};

use super::{Attempt, DAY, Failures, Rule};

/// Networks of recent logins, and as many browsers. The stored ones are in [`crate::known_sources`].
pub(super) const KNOWN: usize = 16;
/// Sources with failures. It exceeds those in memory, the stored ones and the sessions together.
const STRUCK: usize = 160;

/// Where an attempt comes from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Source {
    Network(u64),
    Browser(u64),
}

#[derive(Debug)]
struct Known {
    source: Source,
    /// As `Attempt::owner`. A later holder of the address inherits nothing.
    owner: Option<u64>,
    last: Instant,
    /// When the network's leader last heard of a good login.
    reported: Instant,
}

/// Too many failures end a source's exemption, until its next good login.
#[derive(Debug, Clone, Copy)]
struct Allowance {
    failures: Failures,
    is_spent: bool,
}

impl Allowance {
    fn spend(&mut self, rule: &Rule, now: Instant) {
        self.failures.add(rule, now);
        self.is_spent |= self.failures.is_over(rule);
    }
}

#[derive(Debug)]
struct Struck {
    source: Source,
    passwords: Allowance,
    /// For SCRAM. Wrong passwords count here too.
    proofs: Allowance,
}

/// Both lists have the latest first.
#[derive(Debug, Default)]
pub(super) struct Sources {
    known: VecDeque<Known>,
    struck: VecDeque<Struck>,
}

impl Sources {
    /// Forgets the sources without a login in the last `age`.
    pub(super) fn expire(&mut self, age: Duration, now: Instant) {
        self.known
            .retain(|known| now.saturating_duration_since(known.last) < age);
    }

    /// Whether a source of the attempt is known, and has not failed too often.
    pub(super) fn exempts(&self, source: Source, attempt: &Attempt) -> bool {
        let is_own = |it: &Known| it.owner.zip(attempt.owner).is_none_or(|(a, b)| a == b);
        let is_remembered = self
            .known
            .iter()
            .any(|it| it.source == source && is_own(it));
        let is_stored = match source {
            Source::Network(_) => attempt.is_network_stored,
            Source::Browser(_) => attempt.is_browser_stored,
        };
        let struck = self.struck.iter().find(|it| it.source == source);
        let is_spent = |it: &Struck| it.passwords.is_spent || (attempt.scram && it.proofs.is_spent);
        (is_remembered || is_stored) && !struck.is_some_and(is_spent)
    }

    /// Whether the network's leader has heard of a good login from the source in the last day.
    pub(super) fn is_reported(&self, source: Source, now: Instant) -> bool {
        let mut known = self.known.iter();
        known.any(|it| it.source == source && now < it.reported + DAY)
    }

    /// Notes a good login. The failures stay, or a guesser beside the user would start anew each time.
    pub(super) fn accept(&mut self, source: Source, attempt: &Attempt, now: Instant) {
        self.know(source, attempt.owner, now);
        if let Some(struck) = self.struck.iter_mut().find(|it| it.source == source) {
            struck.passwords.is_spent = false;
            struck.proofs.is_spent &= !attempt.scram;
        }
    }

    /// Makes a source known, without failures.
    pub(super) fn forgive(&mut self, source: Source, now: Instant) {
        self.know(source, None, now);
        self.struck.retain(|it| it.source != source);
    }

    fn know(&mut self, source: Source, owner: Option<u64>, now: Instant) {
        let place = self.known.iter().position(|it| it.source == source);
        let old = place.and_then(|place| self.known.remove(place));
        let reported = old.map(|old| old.reported).filter(|at| now < *at + DAY);
        let mut alike = 0;
        self.known.retain(|it| {
            let is_alike = discriminant(&it.source) == discriminant(&source);
            alike += usize::from(is_alike);
            !is_alike || alike < KNOWN
        });
        self.known.push_front(Known {
            source,
            owner,
            last: now,
            reported: reported.unwrap_or(now),
        });
    }

    /// Counts a failure. `passwords` is `None` for a SCRAM proof.
    pub(super) fn strike(
        &mut self,
        source: Source,
        passwords: Option<&Rule>,
        proofs: &Rule,
        now: Instant,
    ) {
        let unused = Allowance {
            failures: Failures::none(now),
            is_spent: false,
        };
        let place = self.struck.iter().position(|it| it.source == source);
        let old = place.and_then(|place| self.struck.remove(place));
        let mut struck = old.unwrap_or(Struck {
            source,
            passwords: unused,
            proofs: unused,
        });
        if let Some(rule) = passwords {
            struck.passwords.spend(rule, now);
        }
        struck.proofs.spend(proofs, now);
        self.struck.truncate(STRUCK - 1);
        self.struck.push_front(struck);
    }
}
