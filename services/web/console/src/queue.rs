//! The queue.

use postino_client::ConsoleClient;
use postino_proto::admin::v1::{DestinationCount, QueueFilter};
use postino_proto::console::v1::{self as wire, Empty, QueueAction};
use postino_proto::{NEVER_MS, QUEUE_AGE_MINUTES};
use postino_web_login::Json;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::extract::{Admin, Query};
use crate::page::{Page, Reply, converted, number, text};

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Queue {
    /// Pending recipients.
    recipients: u64,
    /// The upper bounds of the classes of `byAge`. The last class has none.
    age_minutes: Vec<u64>,
    /// The largest 1000.
    destinations: Vec<Destination>,
    /// A shard did not answer.
    incomplete: bool,
    /// Quarantined messages, up to 100.
    quarantined: u64,
    /// There may be more quarantined messages.
    more_quarantined: bool,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
struct Destination {
    domain: String,
    recipients: u64,
    held: u64,
    suspended: u64,
    deferred: u64,
    by_age: Vec<u64>,
}

#[derive(Default, Deserialize, IntoParams)]
#[serde(default, deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct QueueQuery {
    /// The recipient's domain.
    domain: String,
    /// The envelope sender or the authenticated user, or a domain or an organisation; `<>` is the null sender.
    sender: String,
    /// A text in the last reply.
    reply: String,
    /// `next` of the previous page.
    after: String,
    /// Messages in a page: at most 200, by default 50.
    limit: u32,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct QueuedMessage {
    queue_id: String,
    sender: String,
    message_id: String,
    size: u64,
    accepted_at: u64,
    /// The pending ones that match.
    recipients: Vec<QueuedRecipient>,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
struct QueuedRecipient {
    address: String,
    state: RecipientState,
    attempts: u32,
    last_reply: String,
    last_remote: String,
    next_attempt_at: Option<u64>,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
enum RecipientState {
    Waiting,
    Deferred,
    Held,
    Suspended,
}

/// The recipients that meet all given conditions. At least one is required.
#[derive(Default, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct Selection {
    /// 1 to 20.
    #[serde(deserialize_with = "crate::extract::queue_ids")]
    queue_ids: Vec<String>,
    domain: String,
    sender: String,
    /// A text in the last reply.
    reply: String,
    /// `next` of the previous response.
    after: Option<String>,
    /// For a removal: the senders get a DSN.
    bounce: bool,
}

#[derive(Serialize, ToSchema)]
pub(crate) struct QueueChange {
    messages: u64,
    recipients: u64,
    /// Unless it is null, repeat the request with this as `after`.
    next: Option<String>,
}

impl From<DestinationCount> for Destination {
    fn from(count: DestinationCount) -> Self {
        Self {
            domain: count.domain,
            recipients: count.by_age.iter().sum(),
            held: count.held,
            suspended: count.suspended,
            deferred: count.deferred,
            by_age: count.by_age,
        }
    }
}

impl From<wire::QueuedMessage> for QueuedMessage {
    fn from(message: wire::QueuedMessage) -> Self {
        Self {
            queue_id: message.queue_id,
            sender: message.sender,
            message_id: message.message_id,
            size: message.size,
            accepted_at: message.accepted_ms,
            recipients: converted(message.recipients),
        }
    }
}

impl From<wire::QueuedRecipient> for QueuedRecipient {
    fn from(recipient: wire::QueuedRecipient) -> Self {
        let state = recipient.state.unwrap_or_default();
        Self {
            address: recipient.address,
            state: match state.attempts {
                _ if state.held => RecipientState::Held,
                _ if state.suspended => RecipientState::Suspended,
                0 => RecipientState::Waiting,
                _ => RecipientState::Deferred,
            },
            attempts: state.attempts,
            last_reply: state.last_reply,
            last_remote: state.last_remote,
            next_attempt_at: number(state.next_attempt_ms).filter(|at| *at != NEVER_MS),
        }
    }
}

/// Count pending recipients by destination.
#[utoipa::path(get, path = "/api/admin/queue",
    responses((status = 200, description = "The counts", body = Queue)))]
pub(crate) async fn count_queue(Admin(admin): Admin) -> Reply<Queue> {
    let counts = admin.count_queue(Empty {}).await?;
    Ok(Json(Queue {
        recipients: counts.recipients,
        age_minutes: QUEUE_AGE_MINUTES.into(),
        destinations: converted(counts.destinations),
        incomplete: counts.incomplete,
        quarantined: counts.quarantined,
        more_quarantined: counts.more_quarantined,
    }))
}

/// List queued messages.
#[utoipa::path(get, path = "/api/admin/queue/messages", params(QueueQuery),
    responses((status = 200, description = "A page", body = Page<QueuedMessage>)))]
pub(crate) async fn list_queue(
    Admin(admin): Admin,
    Query(query): Query<QueueQuery>,
) -> Reply<Page<QueuedMessage>> {
    let request = wire::ListQueueRequest {
        filter: Some(QueueFilter {
            sender: query.sender,
            domain: query.domain,
            older_than_ms: 0,
            reply: query.reply,
        }),
        after: query.after,
        limit: query.limit,
    };
    let page = admin.list_queue(request).await?;
    Ok(Json(Page::of(page.messages, page.next)))
}

async fn change(admin: ConsoleClient, action: QueueAction, body: Selection) -> Reply<QueueChange> {
    let request = wire::ChangeQueueRequest {
        action: action.into(),
        queue_ids: body.queue_ids,
        sender: body.sender,
        domain: body.domain,
        reply: body.reply,
        bounce: body.bounce,
        after: body.after.unwrap_or_default(),
    };
    let change = admin.change_queue(request).await?;
    Ok(Json(QueueChange {
        messages: change.messages,
        recipients: change.recipients,
        next: text(change.next),
    }))
}

/// Make deferred messages due now.
#[utoipa::path(post, path = "/api/admin/queue/retry", request_body = Selection,
    responses((status = 200, description = "What has changed", body = QueueChange)))]
pub(crate) async fn retry_messages(
    Admin(admin): Admin,
    Json(body): Json<Selection>,
) -> Reply<QueueChange> {
    change(admin, QueueAction::Retry, body).await
}

/// Hold remote recipients, so that they are not tried and do not expire.
#[utoipa::path(post, path = "/api/admin/queue/hold", request_body = Selection,
    responses((status = 200, description = "What has changed", body = QueueChange)))]
pub(crate) async fn hold_messages(
    Admin(admin): Admin,
    Json(body): Json<Selection>,
) -> Reply<QueueChange> {
    change(admin, QueueAction::Hold, body).await
}

/// End a hold.
#[utoipa::path(post, path = "/api/admin/queue/release", request_body = Selection,
    responses((status = 200, description = "What has changed", body = QueueChange)))]
pub(crate) async fn release_messages(
    Admin(admin): Admin,
    Json(body): Json<Selection>,
) -> Reply<QueueChange> {
    change(admin, QueueAction::Release, body).await
}

/// Remove recipients from the queue.
#[utoipa::path(post, path = "/api/admin/queue/remove", request_body = Selection,
    responses((status = 200, description = "What has changed", body = QueueChange)))]
pub(crate) async fn remove_messages(
    Admin(admin): Admin,
    Json(body): Json<Selection>,
) -> Reply<QueueChange> {
    change(admin, QueueAction::Remove, body).await
}
