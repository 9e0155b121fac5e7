//! `/emails`: send, get, reschedule and cancel.

use std::sync::Arc;

use axum::body::Body;
use axum::extract::State;
use axum::http::{HeaderMap, StatusCode};
use bytes::Bytes;
use postino_clock::now_ms;
use postino_proto::application::KEY_HASH;
use postino_proto::store::v1::sent_recipient::Field;
use postino_proto::store::v1::{
    GetSentRequest, IdempotencyKey, OutboxMessageRequest, RescheduleSentRequest, SentMessage,
    SentRecipient, SentState,
};
use postino_telemetry::{client, mark};
use postino_types::QueueId;
use postino_web_login::memory::{RequestMemory, Tenure};
use postino_web_login::{JSON_LIMIT, Json, SendCaller};
use serde::Deserialize;
use serde_json::{Value, json};
use tonic::Code;
use tracing::Instrument as _;

use crate::batch::Validation;
use crate::body::Packer;
use crate::compose::Message;
use crate::error::ApiError;
use crate::request;
use crate::routes::{Answer, Api, Authorized, Segment};
use crate::sending::Sending;
use crate::time::{self, rfc3339};

/// Bytes of an idempotency key.
const MAX_KEY: usize = 256;
/// Larger bodies are parsed on a blocking thread.
const LARGE: usize = 256 << 10;
/// The body may be this many times as large as a message: an array takes up to five bytes for one, as in "255, ".
const ARRAY_FACTOR: usize = 5;

/// Whether a request has one message or an array.
#[derive(Clone, Copy)]
enum Shape {
    Single,
    Batch(Validation),
}

impl Shape {
    /// Part of a request's stored fingerprint, so it must not change.
    fn name(self) -> &'static str {
        match self {
            Self::Single => "emails",
            Self::Batch(_) => "batch",
        }
    }

    fn validation(self) -> Validation {
        match self {
            Self::Single => Validation::Strict,
            Self::Batch(validation) => validation,
        }
    }
}

pub(crate) async fn send(
    State(api): State<Arc<Api>>,
    Authorized(caller): Authorized,
    headers: HeaderMap,
    body: Body,
) -> Answer {
    traced(&api, &caller, Shape::Single, &headers, body).await
}

pub(crate) async fn send_batch(
    State(api): State<Arc<Api>>,
    Authorized(caller): Authorized,
    headers: HeaderMap,
    body: Body,
) -> Answer {
    let shape = Shape::Batch(Validation::of(&headers)?);
    traced(&api, &caller, shape, &headers, body).await
}

async fn traced(
    api: &Api,
    caller: &SendCaller,
    shape: Shape,
    headers: &HeaderMap,
    body: Body,
) -> Answer {
    let traceparent = client::traceparent(headers);
    let span = client::request_span("send", shape.name(), caller.account.account, traceparent);
    let sending = submit(api, caller, shape, headers, body);
    let answer = sending.instrument(span.clone()).await;
    let status = answer.as_ref().err().map_or(StatusCode::OK, |it| it.status);
    span.record("http.response.status_code", i64::from(status.as_u16()));
    if status.is_server_error() {
        mark::failed(&span, "the request failed");
    }
    answer.map(Json)
}

async fn submit(
    api: &Api,
    caller: &SendCaller,
    shape: Shape,
    headers: &HeaderMap,
    body: Body,
) -> Result<Value, ApiError> {
    let limit = api.message_size;
    let (body, fingerprint) = read(&caller.memory, shape, body, limit).await?;
    let key = idempotency_key(headers, fingerprint)?;
    let messages = if body.len() > LARGE {
        // For the composed messages. The memory of a small body has room for them.
        let held = caller.memory.take(body.len() as u64, Tenure::Short).await?;
        held.keep();
        let composing = postino_task::blocking(move || compose(shape, body, limit));
        composing.await.map_err(ApiError::unavailable)??
    } else {
        compose(shape, body, limit)?
    };
    let sending = Sending {
        api,
        caller,
        key,
        validation: shape.validation(),
        running: api.busy.enter(caller.account.account),
        traceparent: client::traceparent(headers),
    };
    let progress = sending.run(messages).await?;
    match shape {
        Shape::Single => progress.into_single(),
        Shape::Batch(_) => progress.into_batch(),
    }
}

/// The body with its arrays of bytes packed, and the fingerprint of the request as it was sent.
async fn read(
    memory: &RequestMemory,
    shape: Shape,
    body: Body,
    limit: usize,
) -> Result<(Bytes, blake3::Hash), ApiError> {
    let (mut packer, mut fingerprint) = (Packer::default(), Box::new(blake3::Hasher::new()));
    fingerprint.update(shape.name().as_bytes());
    let pack = |frame: Bytes| {
        let mut packed = Vec::with_capacity(frame.len());
        fingerprint.update(&frame);
        packer.feed(&frame, &mut packed);
        Bytes::from(packed)
    };
    let sent_limit = limit.saturating_mul(ARRAY_FACTOR);
    let body = memory.read_rewritten(body, sent_limit, limit, pack).await?;
    Ok((body, fingerprint.finalize()))
}

fn idempotency_key(
    headers: &HeaderMap,
    fingerprint: blake3::Hash,
) -> Result<Option<IdempotencyKey>, ApiError> {
    let Some(value) = headers.get("idempotency-key") else {
        return Ok(None);
    };
    if !(1..=MAX_KEY).contains(&value.len()) {
        let text = format!("Idempotency-Key must have 1 to {MAX_KEY} bytes.");
        return Err(ApiError::new(
            StatusCode::BAD_REQUEST,
            "invalid_idempotency_key",
            text,
        ));
    }
    let short = |hash: blake3::Hash| Bytes::copy_from_slice(&hash.as_bytes()[..KEY_HASH]);
    Ok(Some(IdempotencyKey {
        hash: short(blake3::hash(value.as_bytes())),
        fingerprint: short(fingerprint),
        item: 0,
    }))
}

/// Checks and composes all messages of a request. Only a permissive batch gets past an invalid one. `limit` is
/// the largest message, in bytes.
fn compose(
    shape: Shape,
    body: Bytes,
    limit: usize,
) -> Result<Vec<Result<Message, ApiError>>, ApiError> {
    let emails = match shape {
        Shape::Single => vec![request::parse(&body)],
        Shape::Batch(_) => request::parse_batch(&body)?,
    };
    drop(body);
    if emails.is_empty() {
        return Err(ApiError::invalid("A batch needs at least one message."));
    }
    let (now_ms, mut messages) = (now_ms(), Vec::with_capacity(emails.len()));
    for (index, email) in emails.into_iter().enumerate() {
        match (
            email.and_then(|it| Message::compose(it, now_ms, limit)),
            shape,
        ) {
            (Err(error), Shape::Single) => return Err(error),
            (Err(error), Shape::Batch(Validation::Strict)) => return Err(error.of_item(index)),
            (message, _) => messages.push(message),
        }
    }
    Ok(messages)
}

/// A message that the account has sent through this API.
async fn find(api: &Api, caller: &SendCaller, id: &str) -> Result<SentMessage, ApiError> {
    let not_found = || ApiError::not_found("Email not found.");
    let id = id.parse::<QueueId>().map_err(|_| not_found())?;
    let shards = api.store().mail_shards().await?;
    if !(1..=shards).contains(&id.shard().get()) {
        return Err(not_found());
    }
    let request = GetSentRequest {
        account: caller.account.account,
        queue_id: id.to_string(),
    };
    match api.store().get_sent(request).await {
        Ok(message) => Ok(message),
        Err(error) if error.is_not_found() => Err(not_found()),
        Err(error) => Err(error.into()),
    }
}

pub(crate) async fn show(
    State(api): State<Arc<Api>>,
    Authorized(caller): Authorized,
    Segment(id): Segment,
) -> Answer {
    Ok(Json(describe(&find(&api, &caller, &id).await?)))
}

/// A state's name, and its rank. A message's `last_event` is the highest of its recipients.
fn event(recipient: &SentRecipient) -> (u8, &'static str) {
    match recipient.state() {
        SentState::Suppressed => (0, "suppressed"),
        SentState::Delivered => (1, "delivered"),
        SentState::Canceled => (2, "canceled"),
        SentState::Sent => (3, "sent"),
        SentState::Scheduled => (4, "scheduled"),
        SentState::Delayed => (5, "delivery_delayed"),
        SentState::Bounced | SentState::BouncedLate => (6, "bounced"),
        SentState::Complained => (7, "complained"),
    }
}

fn describe(message: &SentMessage) -> Value {
    let addresses = |field: Field| {
        let listed = message.recipients.iter().filter(|it| it.field() == field);
        listed.map(|it| it.address.clone()).collect::<Vec<_>>()
    };
    let recipient = |it: &SentRecipient| {
        let (_, name) = event(it);
        json!({"email": it.address, "last_event": name, "reply": it.reply})
    };
    let recipients: Vec<_> = message.recipients.iter().map(recipient).collect();
    let tags = message.tags.iter();
    let tags: Vec<_> = tags
        .map(|it| json!({"name": it.name, "value": it.value}))
        .collect();
    let last_event = message.recipients.iter().map(event).max().map(|it| it.1);
    let scheduled_at = (message.release_ms > 0).then(|| rfc3339(message.release_ms));
    json!({
        "object": "email",
        "id": message.queue_id,
        "message_id": message.message_id,
        "from": message.from,
        "to": addresses(Field::To),
        "cc": addresses(Field::Cc),
        "bcc": addresses(Field::Bcc),
        "reply_to": message.reply_to,
        "subject": message.subject,
        "text": null,
        "html": null,
        "tags": tags,
        "created_at": rfc3339(message.created_ms),
        "scheduled_at": scheduled_at,
        "last_event": last_event,
        "recipients": recipients,
    })
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Schedule {
    #[serde(default, deserialize_with = "request::named::scheduled_at")]
    scheduled_at: Option<String>,
    /// The Python SDK repeats the id of the path.
    #[serde(rename = "id", default, deserialize_with = "request::named::id")]
    _id: Option<String>,
}

pub(crate) async fn reschedule(
    State(api): State<Arc<Api>>,
    Authorized(caller): Authorized,
    Segment(id): Segment,
    body: Body,
) -> Answer {
    let body = caller.memory.read_body(body, JSON_LIMIT).await?;
    let scheduled_at = request::parse::<Schedule>(&body)?.scheduled_at;
    let scheduled_at = scheduled_at.ok_or_else(|| ApiError::missing("scheduled_at"))?;
    let release_ms = time::release_ms(&scheduled_at, now_ms())?;
    let message = find(&api, &caller, &id).await?;
    let request = RescheduleSentRequest {
        account: message.account,
        queue_id: message.queue_id.clone(),
        release_ms: release_ms.unwrap_or_else(now_ms),
    };
    let Err(error) = api.store().reschedule_sent(request).await else {
        return changed(&message);
    };
    Err(match error.code() {
        Some(Code::FailedPrecondition | Code::NotFound) => not_scheduled(),
        Some(Code::OutOfRange) => ApiError::invalid(format!("`scheduled_at`: {error}.")),
        _ => error.into(),
    })
}

pub(crate) async fn cancel(
    State(api): State<Arc<Api>>,
    Authorized(caller): Authorized,
    Segment(id): Segment,
    body: Body,
) -> Answer {
    // An unread body would close the connection.
    caller.memory.read_body(body, JSON_LIMIT).await?;
    // Found first, since a key must not cancel mail that the user has scheduled in a mail client.
    let message = find(&api, &caller, &id).await?;
    let request = OutboxMessageRequest {
        account: message.account,
        queue_id: message.queue_id,
    };
    api.store().cancel_message(request).await?;
    let message = find(&api, &caller, &id).await?;
    let is_canceled = |it: &SentRecipient| it.state() == SentState::Canceled;
    match message.recipients.iter().any(is_canceled) {
        true => changed(&message),
        false => Err(not_scheduled()),
    }
}

fn changed(message: &SentMessage) -> Answer {
    Ok(Json(json!({"object": "email", "id": message.queue_id})))
}

fn not_scheduled() -> ApiError {
    ApiError::invalid("The message is not scheduled, or its delivery has begun.")
}

#[cfg(test)]
mod tests {
    use super::*;

    const STRICT: Shape = Shape::Batch(Validation::Strict);

    #[test]
    fn a_batch_is_checked_whole_and_names_its_bad_item() {
        let good = json!({"from": "a@b.test", "to": "c@d.test", "subject": "S", "text": "T"});
        let batch = |items: Value, limit| {
            let messages = compose(STRICT, items.to_string().into(), limit);
            messages.map(|it| it.len()).map_err(|it| it.message)
        };
        assert_eq!(batch(json!([good, good]), 1000), Ok(2));
        let missing = "Item 1: Missing `from` field.".to_owned();
        assert_eq!(batch(json!([good, {}]), 1000), Err(missing));
        assert!(batch(json!([good]), 10).is_err());
        assert!(batch(json!([]), 1000).is_err());
    }

    async fn key(value: &str, shape: Shape, body: &'static str) -> Option<IdempotencyKey> {
        let mut headers = HeaderMap::new();
        headers.insert("idempotency-key", value.parse().expect("a value"));
        let read = read(&RequestMemory::default(), shape, body.into(), 100).await;
        idempotency_key(&headers, read.expect("a body").1).ok()?
    }

    #[tokio::test]
    async fn a_key_is_bound_to_its_path_and_body() {
        let first = key("k", Shape::Single, "a").await.expect("a key");
        assert_eq!(key("k", Shape::Single, "a").await.as_ref(), Some(&first));
        for (shape, body) in [(Shape::Single, "b"), (STRICT, "a")] {
            let other = key("k", shape, body).await.expect("a key");
            assert_eq!(other.hash, first.hash);
            assert_ne!(other.fingerprint, first.fingerprint);
        }
        assert_eq!(key("", Shape::Single, "a").await, None);
        assert_eq!(key(&"k".repeat(257), Shape::Single, "a").await, None);
    }

    /// A process of an older release must find the same one.
    #[tokio::test]
    async fn the_fingerprint_is_that_of_the_body_as_it_was_sent() {
        let key = key("k", Shape::Single, r#"{"content":[1]}"#)
            .await
            .expect("a key");
        let expected = blake3::hash(br#"emails{"content":[1]}"#);
        assert_eq!(key.fingerprint, expected.as_bytes()[..KEY_HASH]);
    }

    #[tokio::test]
    async fn only_arrays_of_bytes_may_exceed_the_limit() {
        let status = async |content: String| {
            let body = format!(r#"{{"content": {content}}}"#).into();
            let read = read(&RequestMemory::default(), Shape::Single, body, 1000).await;
            read.err().map(|it| it.status.as_u16())
        };
        assert_eq!(status(format!("{:?}", [255; 700])).await, None);
        assert_eq!(status(format!("{:?}", [1; 800])).await, Some(413));
        assert_eq!(status(format!("{:?}", "a".repeat(1000))).await, Some(413));
        assert_eq!(status(format!("[{}1]", " ".repeat(5000))).await, Some(413));
    }
}
