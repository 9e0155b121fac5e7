//! Facts about an acceptance that ingress learns only after the commit has recorded its events: a slow commit's
//! delay, and that the client got no `250`. Each is an event of its own, which readers merge into the timeline.

use std::collections::BTreeSet;

use crate::admin::v1::Timeline;
use crate::mail::v1::Delay;
use crate::store::v1::{OutcomeCause, OutcomeRecord, TrackingEvent, TrackingKind};

/// The feature level from which every store knows [`TrackingKind::SlowCommit`].
pub const SLOW_COMMIT_LEVEL: u32 = 14;
/// Replaces the reply in the acceptance of a message whose outcome was unknown.
const NOT_ACKNOWLEDGED: &str = "stored, but the client got a temporary error";
/// Each stands between the reply and its cause in the reason of a refusal.
const CAUSE: &str = "; cause: ";
const CAUSE_OF_UNKNOWN: &str = "; outcome unknown: ";

impl TrackingEvent {
    /// Adds the failure in the cluster that has caused a refusal to its reason.
    pub fn add_cause(&mut self, cause: &str) {
        let label = match self.is_outcome_unknown() {
            true => CAUSE_OF_UNKNOWN,
            false => CAUSE,
        };
        self.reason.extend([label, cause]);
    }

    /// Reduces the reason of a refusal to the reply. The cause may name nodes, their addresses and other domains.
    pub fn hide_cause(&mut self) {
        if self.kind() != TrackingKind::Refused {
            return;
        }
        for label in [CAUSE, CAUSE_OF_UNKNOWN] {
            if let Some(at) = self.reason.find(label) {
                self.reason.truncate(at);
            }
        }
    }

    /// Whether the client got a temporary error for a message that the store may have accepted.
    pub fn is_outcome_unknown(&self) -> bool {
        let cause = self.record.as_ref().map(OutcomeRecord::cause);
        cause == Some(OutcomeCause::Unknown)
    }

    /// Sets the delay of a delivery in the accepting commit.
    #[must_use]
    pub fn with_commit_delay(mut self, delay: Option<&Delay>) -> Self {
        if let Some(record) = &mut self.record {
            record.delay = delay.cloned();
        }
        self
    }

    /// For an acceptance: the event that corrects the stored delay of its commit's `deliveries`, if they have one.
    ///
    /// It has their addresses, so that a search by delay finds it. It has the acceptance's time, so that it moves
    /// the message in no other search.
    pub fn slow_commit(&self, deliveries: &[Self]) -> Option<Self> {
        let delay = deliveries.first()?.delay()?.clone();
        let mut addresses = BTreeSet::<&String>::new();
        for delivery in deliveries {
            addresses.extend(&delivery.recipients);
            addresses.insert(&delivery.original_recipient);
        }
        addresses.retain(|address| !address.is_empty());
        Some(Self {
            kind: TrackingKind::SlowCommit.into(),
            at_ms: self.at_ms,
            queue_id: self.queue_id.clone(),
            client: self.client.clone(),
            sender: self.sender.clone(),
            message_id: self.message_id.clone(),
            recipients: addresses.into_iter().cloned().collect(),
            record: Some(OutcomeRecord {
                delay: Some(delay),
                ..OutcomeRecord::default()
            }),
            ..Self::default()
        })
    }

    /// Whether the event is a recipient's outcome in the accepting commit.
    fn is_of_accepting_commit(&self) -> bool {
        use TrackingKind::{Delivered, Discarded};
        self.attempt == 0 && matches!(self.kind(), Delivered | Discarded)
    }
}

impl Timeline {
    /// Whether the client got a temporary error although the store may have accepted the message.
    pub fn is_outcome_unknown(&self) -> bool {
        self.events.iter().any(TrackingEvent::is_outcome_unknown)
    }
}

/// Whether the `events` of a message say that its outcome was unknown, and nothing else.
pub fn is_only_unknown(events: &[TrackingEvent]) -> bool {
    !events.is_empty() && events.iter().all(TrackingEvent::is_outcome_unknown)
}

/// Corrects the accepting commit's events among the `events` of one message, and removes those of a slow commit.
pub fn merge(events: &mut Vec<TrackingEvent>) {
    let slow = events.extract_if(.., |event| event.kind() == TrackingKind::SlowCommit);
    let delays = Vec::from_iter(slow.filter_map(|event| event.record?.delay));
    let delay = delays.iter().max_by_key(|delay| delay.total_ms());
    let is_unknown = events.iter().any(TrackingEvent::is_outcome_unknown);
    for event in events {
        if is_unknown && event.is_acceptance() {
            NOT_ACKNOWLEDGED.clone_into(&mut event.reason);
        } else if event.is_of_accepting_commit()
            && let (Some(record), Some(delay)) = (&mut event.record, delay)
        {
            record.delay = Some(delay.clone());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::mail::v1::{DelayStep, Recipient};

    fn delay(store_ms: u64) -> Delay {
        let mut delay = Delay::since(0);
        delay.extend(DelayStep::Store, "", store_ms);
        delay
    }

    fn accepted() -> TrackingEvent {
        TrackingEvent {
            kind: TrackingKind::Accepted.into(),
            queue_id: "Q".to_owned(),
            reason: "250 2.0.0 queued".to_owned(),
            ..TrackingEvent::default()
        }
    }

    fn delivered(store_ms: u64) -> TrackingEvent {
        let to = Recipient {
            address: "bob@a.test".to_owned(),
            original: "info@a.test".to_owned(),
            ..Recipient::default()
        };
        let delivery = accepted().filed(&to, "INBOX", None);
        delivery.with_commit_delay(Some(&delay(store_ms)))
    }

    #[test]
    fn a_slow_commit_corrects_only_its_own_deliveries_and_asserts_none() {
        assert_eq!(accepted().slow_commit(&[]), None);
        let slow = accepted().slow_commit(&[delivered(3000)]).unwrap();
        assert_eq!(slow.recipients, ["bob@a.test", "info@a.test"]);
        let by_queue = TrackingEvent {
            attempt: 1,
            ..delivered(9000)
        };
        let mut events = vec![slow.clone(), accepted(), delivered(1), by_queue.clone()];
        merge(&mut events);
        assert_eq!(events, [accepted(), delivered(3000), by_queue]);
        let mut alone = vec![slow];
        merge(&mut alone);
        assert!(alone.is_empty());
    }

    #[test]
    fn an_acceptance_claims_no_reply_that_the_client_did_not_get() {
        let unknown = TrackingEvent {
            kind: TrackingKind::Refused.into(),
            record: Some(OutcomeCause::Unknown.into()),
            ..TrackingEvent::default()
        };
        let mut events = vec![accepted(), delivered(1), unknown.clone()];
        merge(&mut events);
        assert_eq!(events[0].reason, NOT_ACKNOWLEDGED);
        assert_eq!(events[1..], [delivered(1), unknown]);
    }
}
