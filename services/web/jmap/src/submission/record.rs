//! The stored form of a submission, and its JMAP object.

use postino_jmap::capability::WEBMAIL;
use postino_jmap::{Object, SetError, date};
use postino_proto::store::v1::{Document, DocumentKind, DocumentWrite};
use postino_types::QueueId;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::envelope::Envelope;
use crate::call::Call;
use crate::documents;

pub(super) const KIND: DocumentKind = DocumentKind::Submission;
/// How long a submission is kept after its release.
const LIFETIME_MS: u64 = 90 * 86_400_000;
/// The last one is the extension.
pub(super) const PROPERTIES: [&str; 11] = [
    "id",
    "identityId",
    "emailId",
    "threadId",
    "envelope",
    "sendAt",
    "undoStatus",
    "deliveryStatus",
    "dsnBlobIds",
    "mdnBlobIds",
    "deliveryDetails",
];

pub(super) struct Submission {
    pub(super) id: String,
    pub(super) queue_id: QueueId,
    /// The version of its document; 0 if there is none.
    pub(super) version: u64,
    pub(super) record: Record,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Record {
    pub(super) identity_id: String,
    pub(super) email_id: String,
    pub(super) thread_id: String,
    pub(super) envelope: Envelope,
    pub(super) send_at_ms: u64,
    /// The record is written before the message is submitted, and clients see it once this is set.
    pub(super) accepted: bool,
    pub(super) undo: Undo,
    /// One for each recipient of the envelope.
    pub(super) deliveries: Vec<Delivery>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Undo {
    Pending,
    #[default]
    Final,
    Canceled,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Delivery {
    pub(super) state: State,
    pub(super) reply: String,
    pub(super) remote: String,
    pub(super) attempts: u32,
    pub(super) next_attempt_ms: u64,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(super) held_for_review: bool,
}

/// See `DeliveryState` in `outbox.proto`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum State {
    Scheduled,
    Queued,
    Deferred,
    Held,
    Delivered,
    Relayed,
    Failed,
    Canceled,
    #[default]
    #[serde(other)]
    Unknown,
}

impl State {
    pub(super) fn is_waiting(self) -> bool {
        matches!(
            self,
            Self::Scheduled | Self::Queued | Self::Deferred | Self::Held
        )
    }

    /// The value of `delivered`, and the reply that stands in for a missing one.
    fn describe(self) -> (&'static str, &'static str) {
        match self {
            Self::Scheduled => ("queued", "250 2.0.0 Scheduled for a later time"),
            Self::Queued => ("queued", "250 2.0.0 Queued for delivery"),
            Self::Deferred => ("queued", "451 4.0.0 Delivery is deferred"),
            Self::Held => ("queued", "451 4.3.2 Delivery is on hold"),
            Self::Delivered => ("yes", "250 2.1.5 Delivered"),
            // RFC 8621 section 7: the next server is not the recipient's mail store.
            Self::Relayed => ("unknown", "250 2.0.0 Relayed"),
            Self::Failed => ("no", "554 5.0.0 The message could not be delivered"),
            Self::Canceled => ("no", "554 5.0.0 Canceled by the sender"),
            Self::Unknown => ("unknown", "250 2.0.0 The delivery history has expired"),
        }
    }
}

/// Whether clients see this document.
pub(super) fn is_visible(document: &Document) -> bool {
    documents::value::<Record>(document).is_some_and(|record| record.accepted)
}

impl Submission {
    pub(super) fn new(queue_id: QueueId, record: Record) -> Self {
        Self {
            id: format!("Q{queue_id}"),
            queue_id,
            version: 0,
            record,
        }
    }

    pub(super) fn decode(document: &Document) -> Option<Self> {
        let queue_id = document.id.strip_prefix('Q')?.parse().ok()?;
        Some(Self {
            version: document.version,
            ..Self::new(queue_id, documents::value(document)?)
        })
    }

    pub(super) async fn find(call: &Call, id: &str) -> Result<Option<Self>, SetError> {
        let document = documents::find(call, KIND, id).await?;
        Ok(document.as_ref().and_then(Self::decode))
    }

    /// Replaces the version that was read.
    pub(super) fn put(&self) -> DocumentWrite {
        DocumentWrite {
            expires_ms: self.record.send_at_ms + LIFETIME_MS,
            ..documents::put(KIND, &self.id, self.version, &self.record)
        }
    }

    pub(super) fn object(&self, call: &Call) -> Object {
        let record = &self.record;
        let time = |unix_ms: u64| date::format(unix_ms.cast_signed());
        let (mut status, mut details) = (Object::new(), Object::new());
        for (recipient, delivery) in record.envelope.rcpt_to.iter().zip(&record.deliveries) {
            let (delivered, fallback) = delivery.state.describe();
            let has_code = delivery.reply.starts_with(['2', '4', '5']);
            let reply = match delivery.reply.as_str() {
                "" => fallback.to_owned(),
                reply if has_code => reply.to_owned(),
                reason => format!("{fallback}: {reason}"),
            };
            let standard =
                json!({"smtpReply": reply, "delivered": delivered, "displayed": "unknown"});
            status.insert(recipient.email.clone(), standard);
            let next_attempt_ms = Some(delivery.next_attempt_ms).filter(|it| *it > 0);
            let extension = json!({
                "state": delivery.state,
                "attempts": delivery.attempts,
                "nextAttemptAt": next_attempt_ms.map(time),
                "remoteHost": Some(&delivery.remote).filter(|host| !host.is_empty()),
                "heldForReview": delivery.held_for_review,
            });
            details.insert(recipient.email.clone(), extension);
        }
        let values = [
            json!(self.id),
            json!(record.identity_id),
            json!(record.email_id),
            json!(record.thread_id),
            json!(record.envelope),
            json!(time(record.send_at_ms)),
            json!(record.undo),
            Value::Object(status),
            json!([]),
            json!([]),
        ];
        let extension = call.uses(WEBMAIL).then_some(Value::Object(details));
        let values = values.into_iter().chain(extension);
        PROPERTIES
            .map(str::to_owned)
            .into_iter()
            .zip(values)
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_stored_form_is_golden() {
        let golden = concat!(
            r#"{"identity_id":"I","email_id":"E","thread_id":"T","envelope":{"#,
            r#""mailFrom":{"email":"a@b","parameters":{"HOLDFOR":"1"}},"#,
            r#""rcptTo":[{"email":"c@d","parameters":null}]},"#,
            r#""send_at_ms":1,"accepted":true,"undo":"pending","deliveries":[{"#,
            r#""state":"deferred","reply":"r","remote":"h","attempts":2,"next_attempt_ms":3}]}"#,
        );
        let record: Record = serde_json::from_str(golden).expect("valid");
        assert_eq!(serde_json::to_string(&record).expect("JSON"), golden);
    }
}
