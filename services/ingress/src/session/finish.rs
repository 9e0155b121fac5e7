//! The last step of a letter's way into the store: its envelope, and what is put in front of it.

use postino_message::{
    Structure, date_field, deliver, message_id_field, message_ids, missing_fields,
    return_path_field,
};
use postino_proto::mail::v1::{EmailContent, Envelope, TraceContext};
use postino_proto::store::v1::{AcceptFinish, TrackingEvent};
use postino_smtp::DataSummary;
use postino_telemetry::mark;
use postino_telemetry::propagate::span_to_record;
use postino_types::QueueId;

use super::Session;
use super::data::Trace;
use super::mail::Transaction;
use crate::copies::Decision;
use crate::received::received_field;

/// What the last step of handing over is made from.
#[derive(Clone, Copy)]
pub(super) struct Finish<'a> {
    pub(super) session: &'a Session,
    pub(super) transaction: &'a Transaction,
    pub(super) structure: &'a Structure,
    pub(super) summary: DataSummary,
    pub(super) decision: &'a Decision,
    pub(super) trace: &'a Trace,
    /// The fields that checks add above the trace field.
    pub(super) top: &'a [u8],
    /// The header block, if the chunks start after it; otherwise empty.
    pub(super) header: &'a [u8],
}

impl Finish<'_> {
    /// The step, under this id and with this event; the store's work belongs to `span`.
    pub(super) fn step(
        &self,
        id: QueueId,
        accepted: &TrackingEvent,
        span: &tracing::Span,
    ) -> AcceptFinish {
        let now = postino_clock::now_ms();
        let seconds = i64::try_from(now / 1000).unwrap_or(i64::MAX);
        let prefix = [self.top, self.prefix(id, seconds).as_bytes()].concat();
        let (traceparent, tracestate) = span_to_record(span);
        let delegation = self.session.delegation.as_ref();
        AcceptFinish {
            email: self.email(&prefix),
            envelope: Some(Envelope {
                message_id: self.message_id(id).unwrap_or_default(),
                ..self
                    .transaction
                    .options
                    .record(self.envelope(now), self.structure)
            }),
            prefix: [&prefix, self.header].concat().into(),
            chunk_octets: self.structure.size - self.header.len() as u64,
            trace: (!traceparent.is_empty()).then_some(TraceContext {
                traceparent,
                tracestate,
            }),
            event: accepted.to_bytes(),
            application: delegation
                .map(|it| it.application.clone())
                .unwrap_or_default(),
        }
    }

    /// What the transaction's span tells of the letter, under the id that it got.
    pub(super) fn describe(&self, id: QueueId) {
        let (span, envelope) = (&self.transaction.span, &self.decision.envelope);
        span.record("mail.queue_id", tracing::field::display(id));
        span.record("mail.size", self.summary.size);
        span.record("mail.recipients", envelope.recipients.len());
        if let Some(origin) = &envelope.origin {
            span.record("smtp.protocol", origin.protocol.as_str());
        }
        if let Some(message_id) = self.message_id(id) {
            span.record("email.message_id", message_id);
        }
        mark::addresses(
            span,
            "mail.recipient",
            self.transaction.named.iter().map(|it| &it.address),
        );
        if envelope.spam {
            mark::text(span, "spam.verdict", "junk");
        }
    }

    fn envelope(&self, accepted_ms: u64) -> Envelope {
        let mut envelope = self.decision.envelope.clone();
        if let Some(first) = envelope.recipients.first_mut() {
            first.held = self.decision.held.values().copied().collect();
        }
        let originals = &self.decision.originals;
        Envelope {
            delivery_fields: originals.delivery_fields(&envelope.recipients),
            accepted_ms,
            release_ms: self.session.release_ms(),
            delay: Some(self.transaction.stopwatch.read()),
            ..envelope
        }
    }

    /// What is put in front of the letter: the trace field and, for a letter of a user, what its
    /// program left out (RFC 6409 section 8).
    fn prefix(&self, id: QueueId, seconds: i64) -> String {
        let hostname = &self.session.server.surroundings.hostname;
        let only = match self.transaction.named.as_slice() {
            // The next hop of a forwarded message may lack SMTPUTF8.
            [only] if !only.address.is_ascii() && self.is_forwarded() => None,
            // `for` takes a path or mailbox, which a bare postmaster is not.
            [only] if only.address.contains('@') => Some(only.address.as_str()),
            _ => None,
        };
        let client = self.trace.client(self.session.peer);
        let mut prefix = received_field(&client, hostname, id, only, seconds);
        if self.session.port.is_submission() && missing_fields(self.structure).date {
            prefix.push_str(&date_field(seconds));
        }
        prefix.push_str(&self.added_message_id(id).unwrap_or_default());
        prefix
    }

    fn is_forwarded(&self) -> bool {
        let mut targets = self.decision.envelope.recipients.iter();
        targets.any(|target| target.local.is_none() && !target.is_relayed())
    }

    /// The `Message-ID` field that a user's letter gets if it has none.
    fn added_message_id(&self, id: QueueId) -> Option<String> {
        let added = self.session.port.is_submission() && missing_fields(self.structure).message_id;
        let hostname = &self.session.server.surroundings.hostname;
        added.then(|| message_id_field(&id.to_string(), hostname))
    }

    /// The letter's id, its own or the one it gets.
    pub(super) fn message_id(&self, id: QueueId) -> Option<String> {
        let added = || message_ids(self.added_message_id(id)?.as_bytes(), 1).pop();
        self.structure.message_id().or_else(added)
    }

    /// What is stored beside the letter in mailboxes; nothing if no recipient is local.
    fn email(&self, prefix: &[u8]) -> Option<EmailContent> {
        let mut targets = self.decision.envelope.recipients.iter();
        let is_local = targets.any(|target| target.local.is_some());
        let return_path = return_path_field(&self.transaction.reverse_path);
        let email = is_local
            .then(|| EmailContent::from(deliver(self.structure, prefix, return_path.as_bytes())))?;
        let Some(edits) = &self.decision.local_edits else {
            return Some(email);
        };
        let header = [prefix, &self.structure.header[..]].concat();
        Some(email.with_edits(&header, prefix.len() as u64 + self.structure.size, edits))
    }
}
