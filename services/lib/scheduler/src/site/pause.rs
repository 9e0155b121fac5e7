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
        (self.is_outage || !mail.is_expiring).then(|| Postponed::paused(left, cause))
    }
}
