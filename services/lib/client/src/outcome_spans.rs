//! `mail.delivery`: one span for each outcome of each recipient, with its delay. Unsampled traces get none.

use std::collections::BTreeMap;

use postino_proto::mail::v1::{Delay, Envelope, TraceContext};
use postino_proto::outcome::Outcome;
use postino_proto::store::v1::{OutcomeCause, RecipientStatus, StoryEntry, TrackingEvent};
use postino_telemetry::{current_trace_id, mark, propagate};
use tracing::Span;

/// With more recipients, a message's successes share their spans.
const MANY: usize = 50;

/// Adds the outcomes of one attempt or commit to the current trace.
pub(crate) struct Outcomes<'a> {
    is_traced: bool,
    has_many: bool,
    /// The successes that share a span.
    shared: BTreeMap<Outcome, Vec<&'a TrackingEvent>>,
}

impl<'a> Outcomes<'a> {
    /// For a message with this many recipients.
    pub(crate) fn new(recipients: usize) -> Self {
        Self {
            is_traced: current_trace_id().is_some(),
            has_many: recipients > MANY,
            shared: BTreeMap::new(),
        }
    }

    pub(crate) fn add(&mut self, event: &'a TrackingEvent) {
        if event.queue_id.is_empty() || !self.is_traced {
            return;
        }
        let Some(outcome) = Outcome::of(event).filter(|it| *it != Outcome::Queued) else {
            return;
        };
        let span_of = |address: &str, outcome: Outcome| {
            let span = delivery(&Span::current(), event.first_id(), address, outcome);
            record_delay(&span, event.delay());
            span
        };
        if self.has_many && is_success(outcome) {
            self.shared.entry(outcome).or_default().push(event);
        } else {
            for address in &event.recipients {
                let span = span_of(address, outcome);
                let is_stopped = event.record().cause() == OutcomeCause::StoppedByRule;
                if is_stopped || matches!(outcome, Outcome::Deferred | Outcome::Bounced) {
                    mark::text(&span, "mail.reason", &event.reason);
                }
            }
        }
        for address in event.record.iter().flat_map(|it| &it.withheld) {
            let span = span_of(address, Outcome::Discarded);
            mark::text(&span, "mail.reason", &event.reason);
        }
    }

    /// Makes the shared spans. Each has the longest delay of its recipients, and their domain if they have only one.
    pub(crate) fn finish(self) {
        for (outcome, events) in self.shared {
            let addresses = Vec::from_iter(events.iter().flat_map(|it| &it.recipients));
            let (Some(event), Some(first)) = (events.first(), addresses.first()) else {
                continue;
            };
            let is_common = |own: &&str| addresses.iter().all(|it| domain(it) == Some(*own));
            let common = domain(first).filter(is_common);
            let span = outcome_span(&Span::current(), event.first_id(), common, outcome);
            mark::number(&span, "mail.recipients", addresses.len() as u64);
            mark::addresses(&span, "mail.recipient", &addresses);
            let delays = events.iter().copied().filter_map(TrackingEvent::delay);
            record_delay(&span, delays.max_by_key(|it| it.total_ms()));
        }
    }
}

fn is_success(outcome: Outcome) -> bool {
    use Outcome::{Folder, Forwarded, Inbox, Junk, Remote};
    matches!(outcome, Inbox | Junk | Folder | Remote | Forwarded)
}

fn record_delay(span: &Span, delay: Option<&Delay>) {
    let Some(delay) = delay else { return };
    mark::number(span, "mail.delay_ms", delay.total_ms());
    for part in &delay.parts {
        let key = format!("mail.delay.{}_ms", part.step().name());
        mark::number(span, &key, part.ms);
    }
}

/// Adds the recipients that start in the quarantine to the current trace.
pub fn quarantined(queue_id: &str, addresses: &[(String, String)]) {
    if addresses.is_empty() || current_trace_id().is_none() {
        return;
    }
    for (address, reason) in addresses {
        let span = delivery(&Span::current(), queue_id, address, Outcome::Quarantined);
        if !reason.is_empty() {
            mark::text(&span, "mail.reason", reason);
        }
    }
}

/// Adds the recipients of the latest removal in `history` to the message's trace.
pub fn removed(queue_id: &str, envelope: &Envelope, trace: &TraceContext, history: &[StoryEntry]) {
    let parent = propagate::from_record(&trace.traceparent, &trace.tracestate);
    let is_removal = |entry: &&StoryEntry| {
        let mut ends = entry.ends.iter();
        ends.any(|end| end.status() == RecipientStatus::Removed)
    };
    let (Some(entry), true) = (history.iter().rfind(is_removal), parent.is_valid()) else {
        return;
    };
    let queue_id = envelope.first_id(queue_id);
    for end in &entry.ends {
        let Some(outcome) = Outcome::of_stop(end.record().stop_cause()) else {
            continue;
        };
        let recipients = end
            .recipients
            .iter()
            .filter_map(|it| envelope.recipient(*it));
        for to in recipients.filter(|to| !envelope.is_journal(to)) {
            parent.adopt(&delivery(&Span::none(), &queue_id, &to.address, outcome));
        }
    }
}

fn domain(address: &str) -> Option<&str> {
    address.rsplit_once('@').map(|(_, domain)| domain)
}

fn delivery(parent: &Span, queue_id: &str, address: &str, outcome: Outcome) -> Span {
    let span = outcome_span(parent, queue_id, domain(address), outcome);
    mark::addresses(&span, "mail.recipient", [address]);
    span
}

fn outcome_span(parent: &Span, queue_id: &str, domain: Option<&str>, outcome: Outcome) -> Span {
    tracing::info_span!(
        parent: parent.id(),
        "mail.delivery",
        mail.queue_id = queue_id,
        mail.recipient_domain = domain,
        mail.outcome = outcome.name(),
        mail.outcome_detail = outcome.detail(),
    )
}

#[cfg(test)]
mod tests {
    use postino_proto::store::v1::TrackingKind;

    use super::*;

    #[test]
    fn only_the_successes_of_over_50_recipients_share_a_span() {
        let event = |kind: TrackingKind| TrackingEvent {
            kind: kind.into(),
            queue_id: "Q".into(),
            remote: "mx.a.test".into(),
            recipients: vec!["x@a.test".into()],
            ..TrackingEvent::default()
        };
        let (delivered, bounced) = (TrackingKind::Delivered, TrackingKind::Bounced);
        let events = [delivered, bounced, delivered].map(event);
        for (recipients, expected) in [(50, vec![]), (51, vec![(Outcome::Remote, 2)])] {
            let mut spans = Outcomes {
                is_traced: true,
                ..Outcomes::new(recipients)
            };
            for event in &events {
                spans.add(event);
            }
            let shared = spans
                .shared
                .iter()
                .map(|(outcome, it)| (*outcome, it.len()));
            assert_eq!(Vec::from_iter(shared), expected);
            spans.finish();
        }
    }
}
