//! Lets other mail pass transactions that a server leaves unanswered. Their timeouts take minutes.

use std::time::Duration;

use postino_types::{EnhancedStatus, Reply, Scope};
use tokio::time::Instant;

use super::{Delivery, Source};
use crate::site::{Mail, Postponed, SEVERAL};

/// A transaction is stalled after this multiple of the site's usual time, but no sooner than [`LEAST`].
const FACTOR: u32 = 4;
const LEAST: Duration = Duration::from_millis(500);

/// The stalled transactions of a source at one moment.
#[derive(Default)]
pub(super) struct Stalls(Vec<Stall>);

struct Stall {
    sender: u64,
    /// The first recipient.
    recipient: Option<u64>,
    age: Duration,
}

impl Stalls {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// For how long a recipient has stalled, if it does so in several transactions.
    fn of(&self, recipient: Option<u64>) -> Option<Duration> {
        let own = self.0.iter().filter(|it| it.recipient == recipient);
        let longest = own.clone().map(|it| it.age).max();
        longest.filter(|_| own.count() >= SEVERAL)
    }

    /// How many of them a message may pass: those of other senders, and of a stalled recipient.
    pub(super) fn passed_by(&self, mail: &Mail) -> usize {
        let is_other =
            |it: &&Stall| it.sender != mail.flow.sender || self.of(it.recipient).is_some();
        self.0.iter().filter(is_other).count()
    }

    /// Keeps further mail for a stalled recipient out of the line. The wait grows up to `longest`.
    pub(super) fn stop(&self, mail: &Mail, longest: Duration) -> Option<Postponed> {
        let age = self.of(mail.recipients.first().copied())?;
        let text = "the site has not answered earlier messages for this recipient";
        let is_lasting = age >= longest && !mail.is_expiring;
        Some(Postponed {
            wait: age.min(longest),
            reason: is_lasting.then(|| Reply::new(451, EnhancedStatus::temporary(4, 2), text)),
            scope: Some(Scope::Recipient),
        })
    }
}

impl<W> Source<W> {
    /// A delivery has a session, and begins a transaction.
    pub(in crate::site) fn begin(&mut self, number: u64, now: Instant) {
        if let Some(delivery) = self.running.get_mut(&number) {
            delivery.began.get_or_insert(now);
        }
    }

    /// Learns the usual time from an answered delivery. It rises at once, and falls slowly.
    pub(super) fn time(&mut self, number: u64, now: Instant) {
        if let Some(began) = self.running.get_mut(&number).and_then(|it| it.began.take()) {
            self.usual = (now - began).max(self.usual * 7 / 8);
        }
    }

    pub(super) fn stalls_at(&self, delivery: &Delivery) -> Option<Instant> {
        Some(delivery.began? + LEAST.max(self.usual * FACTOR))
    }

    pub(in crate::site) fn find_stalls(&mut self, now: Instant) {
        let stall = |it: &Delivery| {
            (self.stalls_at(it)? <= now).then_some(Stall {
                sender: it.mail.flow.sender,
                recipient: it.mail.recipients.first().copied(),
                age: now - it.began?,
            })
        };
        self.stalls = Stalls(self.running.values().filter_map(stall).collect());
    }
}
