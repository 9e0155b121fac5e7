//! The message of `postino probe`. Mail flow rules skip it, so its account may write only to itself.

use postino_proto::mail::v1::Recipient as Target;
use postino_proto::probe::{ADDRESS, PERIODIC_EHLO, is_only_recipient};
use postino_telemetry::mark;
use postino_types::{EnhancedStatus, Reply};
use tracing::Span;

use super::Session;

impl Session {
    /// Whether the client has logged in as the probe.
    pub(super) fn is_probe(&self) -> bool {
        let user = self.user.as_ref();
        user.is_some_and(|user| user.address.folded() == ADDRESS)
    }

    /// Exports the trace of a probe's transaction. That of a periodic probe is sampled as a read.
    pub(super) fn sample_probe(&self, span: &Span) {
        if !self.is_probe() {
            return;
        }
        match self.machine.hello().map(|hello| hello.name().as_str()) {
            Some(PERIODIC_EHLO) => mark::periodic_probe(span),
            _ => mark::keep(span),
        }
    }
}

/// Refuses a recipient unless both or neither of the client and the targets are the probe. An alias that
/// has other targets too is ordinary mail.
pub(super) fn confine(is_probe: bool, targets: Vec<Target>) -> Result<Vec<Target>, Reply> {
    if is_probe == is_only_recipient(&targets) {
        return Ok(targets);
    }
    let text = "The probe's account exchanges mail only with itself";
    Err(Reply::new(550, EnhancedStatus::permanent(7, 1), text))
}
