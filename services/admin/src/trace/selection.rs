//! Which recipients `postino trace` lists, and the totals of all.

use std::collections::HashSet;

use postino_proto::outcome::Outcome;

use super::event::Event;
use super::outcomes::RecipientOutcome;
use crate::output;

/// The values of `--outcome`.
pub(super) const OUTCOMES: [&str; 8] = [
    Outcome::Bounced.name(),
    Outcome::Deferred.name(),
    Outcome::Queued.name(),
    Outcome::Quarantined.name(),
    DELIVERED,
    Outcome::Discarded.name(),
    Outcome::Cancelled.name(),
    Outcome::Forwarded.name(),
];
const DELIVERED: &str = Outcome::Inbox.name();
/// With more deliveries than this, a table would hide the failures.
const LISTED: usize = 20;

/// The number of recipients with each outcome, failures first, such as `4 deferred, 496 delivered`.
pub(super) fn totals(mut outcomes: Vec<Outcome>) -> String {
    outcomes.sort_unstable();
    let same = outcomes.chunk_by(|a, b| a.name() == b.name());
    Vec::from_iter(same.map(|all| format!("{} {}", all.len(), all[0].name()))).join(", ")
}

/// The line that counts all recipients of a message.
pub(super) fn totals_line(all: Vec<Outcome>) -> String {
    let count = all.len();
    format!("{count} recipients: {}", totals(all))
}

/// Keeps the recipients with the outcome `name`, and the events that concern no recipient.
pub(super) fn only(name: &str, outcomes: &mut Vec<RecipientOutcome>, events: &mut Vec<Event>) {
    outcomes.retain(|one| one.kind.name() == name);
    let kept = addresses(outcomes.iter());
    events.retain(|it| it.recipient.is_empty() || kept.contains(&it.recipient.to_lowercase()));
}

/// The delivered recipients that text only counts. Empty if they are few.
#[derive(Default)]
pub(super) struct Unlisted(HashSet<String>);

impl Unlisted {
    /// Removes the delivered recipients from `outcomes` if they are many.
    pub(super) fn take(outcomes: &mut Vec<RecipientOutcome>) -> Self {
        let is_delivered = |one: &RecipientOutcome| one.kind.name() == DELIVERED;
        let delivered = addresses(outcomes.iter().filter(|one| is_delivered(one)));
        if delivered.len() <= LISTED {
            return Self::default();
        }
        outcomes.retain(|one| !is_delivered(one));
        Self(delivered)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn has(&self, address: &str) -> bool {
        self.0.contains(&address.to_lowercase())
    }

    /// Prints the command that lists them, if there are any.
    pub(super) fn hint(&self, queue_id: &str) {
        if !self.is_empty() {
            output::aside(&format_args!(
                "to list the {} delivered recipients: postino trace {queue_id} --outcome {DELIVERED}",
                self.0.len()
            ));
        }
    }
}

fn addresses<'a>(outcomes: impl Iterator<Item = &'a RecipientOutcome>) -> HashSet<String> {
    outcomes.map(|one| one.recipient.to_lowercase()).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::super::{fixture, outcomes};
    use super::*;

    /// The outcomes of some members, and an event for the message and for each of them.
    fn history(count: usize) -> (Vec<RecipientOutcome>, Vec<Event>) {
        let all = outcomes::of(&fixture::members(count));
        let mut events = vec![Event::new(0, "accepted")];
        events.extend(all.iter().map(|one| Event {
            recipient: one.recipient.to_uppercase(),
            ..Event::new(0, "attempt")
        }));
        (all, events)
    }

    #[test]
    fn many_deliveries_are_counted_and_the_failures_listed() {
        let (mut all, _) = history(500);
        let kinds = all.iter().map(|one| one.kind).chain([Outcome::Junk]);
        assert_eq!(totals(kinds.collect()), "2 deferred, 499 delivered");
        let unlisted = Unlisted::take(&mut all);
        assert_eq!((all.len(), unlisted.0.len()), (2, 498));
        assert!(unlisted.has("M0@a.test") && !unlisted.has(""));
        assert_eq!(
            all[0].in_full(),
            "outcome for <m498@a.test>: deferred: 452 4.2.2 full; \
             delay 2.004 s: store=0.004 hold=2 (operator)"
        );
        let (mut few, _) = history(LISTED + 2);
        assert!(Unlisted::take(&mut few).is_empty());
    }

    #[test]
    fn an_outcome_selects_its_recipients() {
        let (mut all, mut events) = history(3);
        only("delivered", &mut all, &mut events);
        assert_eq!(events.len(), 2);
        let parts = json!([
            {"phase": "waiting", "step": "store", "ms": 4},
            {"phase": "waiting", "step": "hold", "ms": 2000, "detail": "operator"},
        ]);
        let expected = json!([{
            "recipient": "m0@a.test",
            "outcome": "delivered",
            "detail": "inbox",
            "delay": {"total_ms": 2004, "parts": parts},
        }]);
        assert_eq!(json!(all), expected);
    }
}
