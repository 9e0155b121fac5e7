//! An event as a webhook receives it: Resend's JSON, signed as Standard Webhooks specifies.

use aws_lc_rs::hmac;
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
use postino_proto::store::v1::{SentEvent, SentFailure, SentMessage, SentState};
use serde_json::{Map, Value, json};

use super::vocabulary::Vocabulary;

pub(super) struct Payload {
    id: String,
    pub(super) body: Bytes,
}

impl Payload {
    /// `None` for a state that has no event, or an unknown recipient.
    pub(super) fn of(
        event: &SentEvent,
        message: &SentMessage,
        vocabulary: Vocabulary,
    ) -> Option<Self> {
        let state = event.state();
        let is_failed = vocabulary == Vocabulary::Resend && event.failure() == SentFailure::Removed;
        let kind = match state {
            SentState::Scheduled | SentState::Canceled => return None,
            SentState::Sent => "email.sent",
            SentState::Delayed => "email.delivery_delayed",
            SentState::Delivered => "email.delivered",
            SentState::Bounced if is_failed => "email.failed",
            SentState::Bounced | SentState::BouncedLate => "email.bounced",
            SentState::Suppressed => "email.suppressed",
            SentState::Complained => "email.complained",
        };
        let mut addresses = message.recipients.iter().map(|it| it.address.as_str());
        let to: Vec<&str> = match state {
            SentState::Sent => addresses.collect(),
            _ => vec![addresses.nth(event.recipient as usize)?],
        };
        let mut tags = Map::new();
        for tag in &message.tags {
            tags.insert(tag.name.clone(), Value::from(tag.value.as_str()));
        }
        let headers = message.headers.iter();
        let headers = Vec::from_iter(headers.map(|it| json!({"name": it.name, "value": it.value})));
        let mut data = json!({
            "email_id": message.queue_id,
            "message_id": message.message_id,
            "from": message.from,
            "to": to,
            "subject": message.subject,
            "created_at": vocabulary.time(message.created_ms),
            "headers": headers,
            "tags": tags,
        });
        match state {
            SentState::Bounced if is_failed => {
                data["failed"] = json!({"reason": "removed_from_queue"});
            }
            SentState::Bounced | SentState::BouncedLate => {
                let (kind, sub_type) = vocabulary.bounce(event.failure(), &event.reply);
                let replies = Vec::from_iter(Some(&event.reply).filter(|it| !it.is_empty()));
                data["bounce"] = json!({
                    "type": kind,
                    "subType": sub_type,
                    "message": event.reply,
                    "diagnosticCode": replies,
                });
            }
            SentState::Suppressed => {
                let text = "The address is on the account's suppression list.";
                data["suppressed"] = json!({"type": "OnAccountSuppressionList", "message": text});
            }
            _ => {}
        }
        let created_at = vocabulary.time(event.at_ms);
        let body = json!({ "type": kind, "created_at": created_at, "data": data });
        Some(Self {
            id: event.id(),
            body: body.to_string().into(),
        })
    }

    /// The header fields of a request at `now`, in Unix seconds.
    pub(super) fn fields(&self, secret: &[u8], now: u64) -> [(&'static str, String); 7] {
        let mut signed = format!("{}.{now}.", self.id).into_bytes();
        signed.extend_from_slice(&self.body);
        let tag = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, secret), &signed);
        let signature = format!("v1,{}", BASE64_STANDARD.encode(tag.as_ref()));
        [
            ("svix-id", self.id.clone()),
            ("svix-timestamp", now.to_string()),
            ("svix-signature", signature.clone()),
            ("webhook-id", self.id.clone()),
            ("webhook-timestamp", now.to_string()),
            ("webhook-signature", signature),
            ("content-type", "application/json".to_owned()),
        ]
    }
}

#[cfg(test)]
mod tests {
    use postino_proto::store::v1::{SentRecipient, SentTag};

    use super::*;

    /// `Webhooks.verify` of Resend's Python SDK 2.61.3 accepts this signature.
    #[test]
    fn the_signature_is_the_one_that_the_sdk_expects() {
        let payload = Payload {
            id: "msg_Q_0_final".into(),
            body: Bytes::from_static(br#"{"type":"email.delivered"}"#),
        };
        let fields = payload.fields(b"0123456789abcdefghijklmn", 1_800_000_000);
        let values = [
            "msg_Q_0_final",
            "1800000000",
            "v1,+Wxrc/yBdWYD/Ps9prAiFQ+SOBS0s1xNBMI66vrx7L4=",
        ];
        for prefix in ["svix", "webhook"] {
            for (name, value) in ["id", "timestamp", "signature"].into_iter().zip(values) {
                let name = format!("{prefix}-{name}");
                assert!(
                    fields.iter().any(|it| it.0 == name && it.1 == value),
                    "{name}: {fields:?}"
                );
            }
        }
    }

    fn body(state: SentState, recipient: u32) -> Option<Value> {
        body_in(
            Vocabulary::Postino,
            state,
            recipient,
            SentFailure::BadMailbox,
        )
    }

    fn body_in(
        vocabulary: Vocabulary,
        state: SentState,
        recipient: u32,
        failure: SentFailure,
    ) -> Option<Value> {
        let to = |address: &str| SentRecipient {
            address: address.into(),
            ..SentRecipient::default()
        };
        let message = SentMessage {
            queue_id: "Q".into(),
            message_id: "<m@a.test>".into(),
            from: "Shop <shop@a.test>".into(),
            subject: "Order".into(),
            recipients: vec![to("one@b.test"), to("two@b.test")],
            tags: vec![SentTag {
                name: "order".into(),
                value: "7".into(),
            }],
            headers: vec![SentTag {
                name: "X-Metadata".into(),
                value: r#"{"order": 17}"#.into(),
            }],
            created_ms: 1007,
            reference: Bytes::from_static(b"secret"),
            ..SentMessage::default()
        };
        let event = SentEvent {
            number: 1,
            queue_id: "Q".into(),
            recipient,
            state: state.into(),
            reply: "550 5.1.1 No such user".into(),
            at_ms: 2000,
            failure: failure.into(),
            attempts: 0,
        };
        let payload = Payload::of(&event, &message, vocabulary)?;
        Some(serde_json::from_slice(&payload.body).unwrap())
    }

    #[test]
    fn an_event_names_its_recipient_and_the_tags() {
        let expected = json!({
            "type": "email.bounced",
            "created_at": "1970-01-01T00:00:02Z",
            "data": {
                "email_id": "Q",
                "message_id": "<m@a.test>",
                "from": "Shop <shop@a.test>",
                "to": ["two@b.test"],
                "subject": "Order",
                "created_at": "1970-01-01T00:00:01Z",
                "headers": [{"name": "X-Metadata", "value": r#"{"order": 17}"#}],
                "tags": {"order": "7"},
                "bounce": {
                    "type": "Permanent",
                    "subType": "bad_mailbox",
                    "message": "550 5.1.1 No such user",
                    "diagnosticCode": ["550 5.1.1 No such user"],
                },
            },
        });
        assert_eq!(body(SentState::BouncedLate, 1), Some(expected));
        let sent = body(SentState::Sent, 0).unwrap();
        assert_eq!(sent["data"]["to"], json!(["one@b.test", "two@b.test"]));
        assert_eq!(body(SentState::Delivered, 2), None);
        assert_eq!(body(SentState::Canceled, 0), None);
    }

    #[test]
    fn resends_vocabulary_has_milliseconds_and_a_type_for_removals() {
        let event = |state, failure| body_in(Vocabulary::Resend, state, 1, failure).unwrap();
        let bounced = event(SentState::Bounced, SentFailure::BadMailbox);
        assert_eq!(bounced["created_at"], "1970-01-01T00:00:02.000Z");
        assert_eq!(bounced["data"]["created_at"], "1970-01-01T00:00:01.007Z");
        let removed = event(SentState::Bounced, SentFailure::Removed);
        assert_eq!(removed["type"], "email.failed");
        assert_eq!(removed["data"]["failed"]["reason"], "removed_from_queue");
        assert_eq!(removed["data"].get("bounce"), None);
        let kept = body_in(
            Vocabulary::Postino,
            SentState::Bounced,
            1,
            SentFailure::Removed,
        );
        assert_eq!(kept.unwrap()["type"], "email.bounced");
        let suppressed = event(SentState::Suppressed, SentFailure::Unspecified);
        let kind = &suppressed["data"]["suppressed"]["type"];
        assert_eq!(kind, "OnAccountSuppressionList");
    }
}
