//! The pause of a source or a sender, and its cause.

use tokio::time::Instant;

use super::{Cause, Mail, Postponed};
use crate::feedback::{Concurrency, Limits};

#[derive(Debug)]
pub(super) struct Pause {
    pub(super) health: Concurrency,
    /// The last failure.
    pub(super) cause: Option<Cause>,
    /// Whether that was an outage. Otherwise the site answers, and refuses some mail.
    pub(super) is_outage: bool,
}

impl Pause {
    pub(super) fn new(limits: Limits) -> Self {
        Self {
            health: Concurrency::new(limits),
            cause: None,
            is_outage: false,
        }
    }

    /// The cause of a running pause.
    pub(super) fn cause(&self, now: Instant) -> Option<&Cause> {
        self.health.pause(now).and(self.cause.as_ref())
    }

    /// Only an outage lets a message expire without an attempt.
    pub(super) fn stops(&self, mail: &Mail, now: Instant) -> Option<Postponed> {
        let left = self.health.pause(now)?;
        let cause = self.cause.as_ref()?;
        let reply = match self.is_outage {
            true => cause.reply.clone(),
            false if mail.is_expiring => return None,
            false => without_names(&cause.reply),
        };
        Some(Postponed::after(left, Some(cause.scope), &reply))
    }
}

/// Leaves out addresses and domains. The reply was to another message, perhaps of another organisation.
fn without_names(reply: &str) -> String {
    let is_name = |word: &str| {
        let mut labels = word.split('.').skip(1);
        word.contains('@') || labels.any(|it| it.starts_with(char::is_alphabetic))
    };
    let words = reply
        .split(' ')
        .map(|it| if is_name(it) { "[name]" } else { it });
    Vec::from_iter(words).join(" ")
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_reason_for_a_pause_names_no_address_or_domain() {
        let text = super::without_names("450 4.7.1 <x@b.test>: [a.test] at 192.0.2.1 is too fast.");
        assert_eq!(text, "450 4.7.1 [name] [name] at 192.0.2.1 is too fast.");
    }
}
