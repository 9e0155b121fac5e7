//! The tracking events of attempts and of DSNs.

use std::net::SocketAddr;

use postino_client::{Tracker, outcome_spans};
use postino_proto::mail::v1::{Envelope, Recipient, TraceContext, TreatmentKind};
use postino_proto::store::v1::{FilterReport, Letter, NewLetter, TrackingEvent, TrackingKind};
use postino_types::QueueId;

use crate::outcome::{Attempted, Decision};
use crate::record::history;
use crate::remote::Parcel;
use crate::resubmit::QUEUED_AS;
use crate::spans::spooled_span;
use crate::treatment::is_handed_on;

/// Whether a message continues its parent's timeline. The sender knows only the parent's queue id.
fn continues_parent(envelope: &Envelope) -> bool {
    !envelope.child_of.is_empty() && !envelope.is_journal_copy()
}

/// An event with what the envelope says of a message.
fn about(queue_id: &str, envelope: &Envelope) -> TrackingEvent {
    let origin = envelope.origin.as_ref();
    let client = origin.and_then(|origin| origin.client_address.parse::<SocketAddr>().ok());
    let client = client.map(|client| client.ip().to_canonical().to_string());
    let queue_id = match continues_parent(envelope) {
        true => envelope.child_of.clone(),
        false => queue_id.to_owned(),
    };
    TrackingEvent {
        first_queue_id: match envelope.first_queue_id == queue_id {
            true => String::new(),
            false => envelope.first_queue_id.clone(),
        },
        queue_id,
        client: client.unwrap_or_default(),
        sender: Some(envelope.reverse_path.clone()),
        message_id: envelope.message_id.clone(),
        ..TrackingEvent::default()
    }
}

fn mailbox(envelope: &Envelope) -> &'static str {
    if envelope.spam { "Junk" } else { "INBOX" }
}

/// One event for each recipient of an attempt.
pub(crate) fn attempted(
    letter: &Letter,
    results: &[Attempted],
    decisions: &[Decision],
    filtered: &[FilterReport],
) -> Vec<TrackingEvent> {
    let mut events = Vec::with_capacity(results.len());
    let (no_envelope, unknown) = (Envelope::default(), Recipient::default());
    let envelope = letter.envelope.as_ref().unwrap_or(&no_envelope);
    for (result, decision) in results.iter().zip(decisions) {
        let attempt = history(letter, result.recipient).attempts;
        // The message that is submitted again has its own events. After a deferral, this event is
        // still needed to end the timeline.
        if envelope.is_unresolved() && attempt <= 1 && result.reply.contains(QUEUED_AS) {
            continue;
        }
        let recipient = envelope.recipient(result.recipient).unwrap_or(&unknown);
        // An archive is not part of this message's timeline, which other domains' administrators see.
        if is_handed_on(result) || envelope.is_journal(recipient) {
            continue;
        }
        let treatment = envelope.treatment_of(recipient);
        let mut event = TrackingEvent {
            reason: result.reply.clone(),
            remote: result.remote.clone(),
            attempt,
            ..about(&letter.queue_id, envelope).with_recipient(recipient)
        };
        match decision {
            Decision::Delivered => {
                event.set_kind(TrackingKind::Delivered);
                if recipient.local.is_some() && recipient.group().is_none() {
                    mailbox(envelope).clone_into(&mut event.mailbox);
                }
            }
            Decision::Deferred {
                next_attempt_ms, ..
            } => {
                event.set_kind(TrackingKind::Deferred);
                event.next_attempt_ms = *next_attempt_ms;
            }
            Decision::Bounced(_)
                if treatment.is_some_and(|it| it.kind() == TreatmentKind::Drop) =>
            {
                event.set_kind(TrackingKind::Discarded);
            }
            Decision::Bounced(_) => event.set_kind(TrackingKind::Bounced),
        }
        if let Some(report) = filtered.iter().find(|it| it.recipient == result.recipient) {
            if !report.summary.is_empty() {
                event.reason = format!("{}; {}", event.reason, report.text());
            }
            event.describe_filter(report);
        }
        events.push(event);
    }
    events
}

/// Records a failed TLS handshake with a remote host.
pub(crate) fn tls_failed(tracker: &Tracker, parcel: &Parcel, host: &str, reason: String) {
    let recipients = parcel.recipients.iter().map(|(_, to)| to.to_string());
    tracker.record(TrackingEvent {
        kind: TrackingKind::TlsFailed.into(),
        queue_id: parcel.id.to_string(),
        sender: Some(parcel.reverse_path.to_string()),
        recipients: recipients.collect(),
        message_id: parcel.message_id.clone(),
        remote: host.to_owned(),
        reason,
        ..TrackingEvent::default()
    });
}

/// A DSN, to be recorded once it is spooled.
pub(crate) struct Notice {
    id: QueueId,
    event: TrackingEvent,
    targets: Vec<Recipient>,
    trace: TraceContext,
    /// The queue id that spans show.
    first_id: String,
    quarantined: Vec<String>,
}

impl Notice {
    /// The DSN `notification`, about the message `about_id`.
    pub(crate) fn new(about_id: QueueId, notification: &NewLetter) -> Option<Self> {
        let envelope = notification.envelope.as_ref();
        let envelope = envelope.filter(|it| !continues_parent(it))?;
        let is_child = !envelope.child_of.is_empty();
        let trace = notification.trace.as_ref();
        let trace_id = trace.and_then(|trace| trace.traceparent.split('-').nth(1));
        let is_page = !envelope.expanded_from.is_empty();
        let addresses = envelope
            .recipients
            .iter()
            .filter(|to| !envelope.is_journal(to));
        let addresses = addresses.map(|to| to.address.clone());
        let flow = envelope.flow.as_deref();
        Some(Self {
            trace: trace.cloned().unwrap_or_default(),
            first_id: envelope.first_id(&notification.queue_id),
            quarantined: flow.map_or_else(Vec::new, |it| it.quarantined(&envelope.recipients)),
            id: notification.queue_id.parse().ok()?,
            event: TrackingEvent {
                trace_id: trace_id.unwrap_or_default().to_owned(),
                recipients: addresses.collect(),
                size: notification.message.len() as u64 + notification.shared_octets,
                rules: envelope.rule_matches().to_vec(),
                reason: match &envelope.script {
                    _ if is_child => format!("journal report, from {about_id}"),
                    _ if is_page => format!("for the group members of {about_id}"),
                    Some(script) => {
                        format!("{}, from {about_id}", script.text())
                    }
                    None => format!("DSN about {about_id}"),
                },
                ..about(&notification.queue_id, envelope)
            },
            // Only a DSN is delivered in the commit that spools it.
            targets: match is_page || is_child || envelope.script.is_some() {
                true => Vec::new(),
                false => envelope.recipients.clone(),
            },
        })
    }

    pub(crate) fn record(self, tracker: &Tracker) {
        outcome_spans::quarantined(&self.first_id, &self.quarantined);
        // A local sender's DSN may be delivered already, which belongs in the DSN's trace.
        let is_local = self.targets.iter().any(|to| to.local.is_some());
        let _entered = is_local.then(|| spooled_span(&self.trace, &self.event).entered());
        tracker.record_accepted(self.event, self.id.shard(), &self.targets, "INBOX");
    }
}
