//! The pause of a source or a sender, and its cause.

use postino_types::{EmailAddress, Scope};
use tokio::time::Instant;

use super::{Cause, Mail, Postponed, Refusal};
use crate::feedback::{Concurrency, Limits};

#[derive(Debug)]
pub(super) struct Pause {
    pub(super) health: Concurrency,
    /// The last failure.
    pub(super) cause: Option<Cause>,
    /// Its reply, as the senders of other messages may read it.
    quoted: String,
    /// Whether that was an outage. Otherwise the site answers, and refuses some mail.
    pub(super) is_outage: bool,
}

impl Pause {
    pub(super) fn new(limits: Limits) -> Self {
        Self {
            health: Concurrency::new(limits),
            cause: None,
            quoted: String::new(),
            is_outage: false,
        }
    }

    /// Records a failure. A reply to MAIL or a later command is about one message, perhaps of another organisation.
    pub(super) fn note(&mut self, refusal: &Refusal, scope: Scope, now: Instant) {
        let cause = Cause::new(refusal, scope, now);
        let parties = refusal.recipients.iter().chain(refusal.sender.address());
        self.quoted = match refusal.scope > Scope::Sender {
            true => cause.reply.clone(),
            false => without_names(&cause.reply, &Vec::from_iter(parties)),
        };
        self.cause = Some(cause);
    }

    /// The cause of a running pause.
    pub(super) fn cause(&self, now: Instant) -> Option<&Cause> {
        self.health.pause(now).and(self.cause.as_ref())
    }

    /// Only an outage lets a message expire without an attempt.
    pub(super) fn stops(&self, mail: &Mail, now: Instant) -> Option<Postponed> {
        let left = self.health.pause(now)?;
        let cause = self.cause.as_ref()?;
        let stops = self.is_outage || !mail.is_expiring;
        stops.then(|| Postponed::after(left, Some(cause.scope), &self.quoted))
    }
}

/// Leaves out all addresses and domains, and the local parts of `parties`.
pub(super) fn without_names(reply: &str, parties: &[&EmailAddress]) -> String {
    let bare = |word: &str| {
        word.trim_matches(|it: char| !it.is_alphanumeric())
            .to_lowercase()
    };
    let locals = Vec::from_iter(parties.iter().map(|it| it.local().folded()));
    let locals = Vec::from_iter(locals.iter().flat_map(|it| it.split(' ')).map(bare));
    let is_name = |word: &str| {
        let mut labels = word.split('.').skip(1);
        word.contains('@')
            || labels.any(|it| it.starts_with(char::is_alphabetic))
            || locals.contains(&bare(word))
    };
    let words = reply
        .split(' ')
        .map(|it| if is_name(it) { "[name]" } else { it });
    Vec::from_iter(words).join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_reason_for_a_pause_names_no_address_or_domain() {
        let text = without_names(
            "450 4.7.1 <x@b.test>: [a.test] at 192.0.2.1 is too fast.",
            &[],
        );
        assert_eq!(text, "450 4.7.1 [name] [name] at 192.0.2.1 is too fast.");
        let party = "anna@b.test".parse().expect("valid");
        assert_eq!(
            without_names("450 'Anna': slow down", &[&party]),
            "450 [name] slow down"
        );
    }

    #[test]
    fn a_pause_of_several_sites_names_no_host() {
        let pause = Postponed::after(
            Default::default(),
            None,
            "b-test.mx.test[192.0.2.1:25]: cannot connect",
        );
        let reason = pause.without_hosts().reason.expect("a reason").to_string();
        assert_eq!(
            reason,
            "451 4.4.1 delivery to the site is paused after: [name] cannot connect"
        );
    }
}
