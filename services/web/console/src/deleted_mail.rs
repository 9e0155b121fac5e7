//! An account's deleted mail.

use postino_proto::admin::v1::{PurgeDeletedMailRequest, RecoverMailRequest};
use postino_proto::console::v1::{CountDeletedMailRequest, DeletedMailCount};
use postino_web_login::Json;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::extract::{Admin, Named, Query};
use crate::page::{Reply, converted, cursor, number};

#[derive(Default, Deserialize, IntoParams)]
#[serde(default, deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct DeletedQuery {
    /// Only mail that was deleted at or after this time.
    since: u64,
    /// Only mail from this mailbox and those below it.
    mailbox: String,
    /// `next` of the previous page.
    after: String,
}

/// Counts of at most 5,000 messages. A mailbox can be in several pages.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct DeletedMail {
    items: Vec<DeletedCount>,
    /// `after` for the next page; null on the last one.
    next: Option<String>,
    /// How long deleted mail is kept; 0: recovery is off.
    period_ms: u64,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
struct DeletedCount {
    mailbox: String,
    messages: u64,
    bytes: u64,
    last_deleted_at: u64,
}

#[derive(Default, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Recovery {
    /// Only mail that was deleted at or after this time.
    since: u64,
    /// Only mail from this mailbox and those below it.
    mailbox: String,
    /// The mailbox to restore into; by default each message's own.
    into: String,
    /// `next` of the previous answer.
    after: String,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Recovered {
    messages: usize,
    bytes: u64,
    /// Messages that did not fit the quota. They stay recoverable.
    over_quota: u64,
    /// Unless it is null, repeat the request with this as `after`.
    next: Option<String>,
}

#[derive(Serialize, ToSchema)]
pub(crate) struct Purged {
    messages: u64,
    bytes: u64,
    /// Messages are left; repeat the request.
    more: bool,
}

/// A purge takes no filter. Ignoring one would erase more than the caller meant.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct NoFilter {}

impl From<DeletedMailCount> for DeletedCount {
    fn from(count: DeletedMailCount) -> Self {
        Self {
            mailbox: count.mailbox,
            messages: count.messages,
            bytes: count.bytes,
            last_deleted_at: count.latest_ms,
        }
    }
}

/// Count an account's recoverable mail by mailbox.
#[utoipa::path(get, path = "/api/admin/accounts/{address}/deleted-mail",
    params(("address" = String, Path), DeletedQuery),
    responses((status = 200, description = "A page", body = DeletedMail)))]
pub(crate) async fn count_deleted_mail(
    Admin(admin): Admin,
    Named(address): Named,
    Query(query): Query<DeletedQuery>,
) -> Reply<DeletedMail> {
    let request = CountDeletedMailRequest {
        address,
        since_ms: query.since,
        mailbox: query.mailbox,
        cursor: cursor(&query.after)?,
    };
    let page = admin.count_deleted_mail(request).await?;
    Ok(Json(DeletedMail {
        items: converted(page.mailboxes),
        next: number(page.next).map(|next| next.to_string()),
        period_ms: page.period_ms,
    }))
}

/// Restore deleted mail with its flags. A repeated request restores nothing twice.
#[utoipa::path(post, path = "/api/admin/accounts/{address}/deleted-mail/recover",
    params(("address" = String, Path)), request_body = Recovery,
    responses((status = 200, description = "The mail that this request restored", body = Recovered)))]
pub(crate) async fn recover_mail(
    Admin(admin): Admin,
    Named(address): Named,
    Json(body): Json<Recovery>,
) -> Reply<Recovered> {
    let request = RecoverMailRequest {
        address,
        since_ms: body.since,
        mailbox: body.mailbox,
        into: body.into,
        cursor: cursor(&body.after)?,
    };
    let page = admin.recover_mail(request).await?;
    Ok(Json(Recovered {
        messages: page.restored.len(),
        bytes: page.size,
        over_quota: page.over_quota,
        next: number(page.next).map(|next| next.to_string()),
    }))
}

/// Erase an account's recoverable mail.
#[utoipa::path(delete, path = "/api/admin/accounts/{address}/deleted-mail",
    params(("address" = String, Path)),
    responses((status = 200, description = "The mail that this request erased", body = Purged)))]
pub(crate) async fn purge_deleted_mail(
    Admin(admin): Admin,
    Named(address): Named,
    _: Query<NoFilter>,
) -> Reply<Purged> {
    let request = PurgeDeletedMailRequest {
        address,
        continued: false,
    };
    let page = admin.purge_deleted_mail(request).await?;
    Ok(Json(Purged {
        messages: page.messages,
        bytes: page.size,
        more: page.more,
    }))
}
