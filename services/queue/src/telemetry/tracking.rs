//! The tracking events of attempts and of DSNs.

use postino_client::{Tracker, outcome_spans};
use postino_proto::mail::v1::{Envelope, Recipient, TraceContext, TreatmentKind};
use postino_proto::store::v1::{
    FilterReport, FolderRole, Letter, LetterOutcome, NewLetter, OutcomeCause, RecipientEvent,
    TrackingEvent, TrackingKind,
};
use postino_types::QueueId;
use prost::Message as _;
use tracing::Instrument;

use crate::derived::treatment::is_handed_on;
use crate::outcome::Decision;
use crate::remote::Parcel;
use crate::shard::settle::{NotSettled, Settler};
use crate::telemetry::spans::spooled_span;
use crate::work::record::history;
use crate::work::result::RecipientResult;

/// Bytes of one attempt's events that its commit records. The store refuses a command that is too large,
/// and the attempt would then be repeated.
const COMMITTED_BYTES: usize = 2 << 20;

/// One event for each recipient of an attempt, with its index.
pub(crate) fn attempted(
    letter: &Letter,
    results: &[RecipientResult],
    decisions: &[Decision],
    filtered: &[FilterReport],
) -> Vec<(u32, TrackingEvent)> {
    let mut events = Vec::with_capacity(results.len());
    let (no_envelope, unknown) = (Envelope::default(), Recipient::default());
    let envelope = letter.envelope.as_ref().unwrap_or(&no_envelope);
    for (result, decision) in results.iter().zip(decisions) {
        let attempt = history(letter, result.recipient).attempts;
        // The message that is submitted again has its own events. After a deferral, this event is
        // still needed to end the timeline.
        if attempt <= 1 && result.record.cause() == OutcomeCause::Resubmitted {
            continue;
        }
        let recipient = envelope.recipient(result.recipient).unwrap_or(&unknown);
        // An archive is not part of this message's timeline, which other domains' administrators see.
        if is_handed_on(result) || envelope.is_journal(recipient) {
            continue;
        }
        let treatment = envelope.treatment_of(recipient);
        let mut record = result.record_for(decision);
        let mut event = TrackingEvent {
            reason: result.reply.clone(),
            remote: result.remote.clone(),
            attempt,
            ..TrackingEvent::about(&letter.queue_id, envelope).with_recipient(recipient)
        };
        match decision {
            Decision::Delivered => {
                event.set_kind(TrackingKind::Delivered);
                if recipient.local.is_some() && recipient.group().is_none() {
                    envelope.usual_mailbox().clone_into(&mut event.mailbox);
                    // The member has a group's copy, and the timeline must go on showing a delivery.
                    if record.cause() == OutcomeCause::Duplicate {
                        record.set_folder(FolderRole::of_usual(&event.mailbox));
                    }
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
        if record.dsn_withheld {
            event.reason += "; DSN withheld";
        }
        event.record = Some(record);
        events.push((result.recipient, event));
    }
    events
}

/// Commits an outcome with its reported `events`, and with those of the messages that it spools.
/// If the commit records none, the tracker stores them. Returns the `events` once they are committed.
pub(crate) async fn settle(
    settler: &Settler,
    tracker: &Tracker,
    id: QueueId,
    mut outcome: LetterOutcome,
    events: Vec<(u32, TrackingEvent)>,
) -> Result<Vec<(u32, TrackingEvent)>, NotSettled> {
    for (recipient, event) in &events {
        outcome.events.push(RecipientEvent {
            recipient: *recipient,
            event: event.to_bytes(),
        });
    }
    let bytes: usize = outcome.events.iter().map(|it| it.event.len()).sum();
    let is_too_large = bytes > COMMITTED_BYTES;
    if is_too_large {
        outcome.events.clear();
    }
    if outcome.encoded_len() > COMMITTED_BYTES {
        let records = outcome
            .recipients
            .iter_mut()
            .filter_map(|it| it.record.as_mut());
        records.for_each(|record| record.delay = None);
    }
    let mut notices = Vec::new();
    for notification in &mut outcome.notifications {
        if let Some(notice) = Notice::new(id, notification) {
            notification.event = notice.event.to_bytes();
            notices.push(notice);
        }
    }
    let span = tracing::info_span!("settle mail.queue", mail.queue_id = %id);
    let settled = settler.settle(outcome).instrument(span).await?;
    let spooled: Vec<_> = notices.into_iter().flat_map(Notice::report).collect();
    if !settled.tracked || is_too_large {
        for (_, event) in &events {
            tracker.store(event.clone());
        }
    }
    if !settled.tracked {
        spooled.into_iter().for_each(|event| tracker.store(event));
    }
    Ok(events)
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

/// A DSN, to be logged once it is spooled.
struct Notice {
    id: QueueId,
    event: TrackingEvent,
    targets: Vec<Recipient>,
    trace: TraceContext,
    /// The queue id that spans show.
    first_id: String,
    /// Each address with the reason.
    quarantined: Vec<(String, String)>,
}

impl Notice {
    /// The DSN `notification`, about the message `about_id`.
    fn new(about_id: QueueId, notification: &NewLetter) -> Option<Self> {
        let envelope = notification.envelope.as_ref();
        let envelope = envelope.filter(|it| !it.continues_parent() && !it.is_only_for_holds())?;
        let is_child = !envelope.child_of.is_empty();
        let trace = notification.trace.as_ref();
        let is_page = !envelope.expanded_from.is_empty();
        let addresses = envelope
            .recipients
            .iter()
            .filter(|to| !envelope.is_journal(to));
        let addresses = addresses.map(|to| to.address.clone());
        let flow = envelope.flow.as_deref();
        let mut notice = Self {
            trace: trace.cloned().unwrap_or_default(),
            first_id: envelope.first_id(&notification.queue_id),
            quarantined: flow.map_or_else(Vec::new, |it| it.quarantined(&envelope.recipients)),
            id: notification.queue_id.parse().ok()?,
            event: TrackingEvent {
                kind: TrackingKind::Accepted.into(),
                trace_id: trace.map_or("", TraceContext::trace_id).to_owned(),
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
                ..TrackingEvent::about(&notification.queue_id, envelope)
            },
            // Only a DSN is delivered in the commit that spools it.
            targets: match is_page || is_child || envelope.script.is_some() {
                true => Vec::new(),
                false => envelope.recipients.clone(),
            },
        };
        Tracker::prepare(&mut notice.event);
        Some(notice)
    }

    /// Logs its acceptance and its delivery, and returns these events.
    fn report(self) -> Vec<TrackingEvent> {
        outcome_spans::quarantined(&self.first_id, &self.quarantined);
        // A local sender's DSN may be delivered already, which belongs in the DSN's trace.
        let is_local = self.targets.iter().any(|to| to.local.is_some());
        let _entered = is_local.then(|| spooled_span(&self.trace, &self.event).entered());
        Tracker::report_accepted(
            self.event,
            self.id.shard(),
            &self.targets,
            "INBOX",
            &[],
            None,
        )
    }
}
