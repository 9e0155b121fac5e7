//! Moves of accounts between shards.

use axum::http::StatusCode;
use postino_proto::admin::v1::{
    AccountMoveProgress, AccountMoveStep, CallOffAccountMoveRequest, MoveAccountRequest,
};
use postino_proto::console::v1::Empty;
use postino_web_login::Json;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::extract::{Admin, Named, Query};
use crate::page::{Done, ListQuery, Page, Reply, converted, text};

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct AccountMove {
    address: String,
    from: u32,
    to: u32,
    started_at: u64,
    step: MoveStep,
    /// Of this step.
    emails: u64,
    emails_sent: u64,
    /// Why it does not advance. The move is retried automatically.
    problem: Option<String>,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
enum MoveStep {
    Waiting,
    Emails,
    Rows,
    Clearing,
    Cancelled,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct NewMove {
    /// The destination shard.
    to: u32,
}

impl From<AccountMoveProgress> for AccountMove {
    fn from(progress: AccountMoveProgress) -> Self {
        let step = match progress.step() {
            AccountMoveStep::Unspecified | AccountMoveStep::Waiting => MoveStep::Waiting,
            AccountMoveStep::Emails => MoveStep::Emails,
            AccountMoveStep::Rows => MoveStep::Rows,
            AccountMoveStep::Clearing => MoveStep::Clearing,
            AccountMoveStep::CalledOff => MoveStep::Cancelled,
        };
        let account = progress.account.unwrap_or_default();
        let moving = account.moving.unwrap_or_default();
        Self {
            address: account.address,
            from: moving.from,
            to: moving.to,
            started_at: moving.started_ms,
            step,
            emails: progress.emails,
            emails_sent: progress.emails_sent,
            problem: text(progress.problem),
        }
    }
}

/// List the account moves in progress. Global administrators only.
#[utoipa::path(get, path = "/api/admin/moves", params(ListQuery),
    responses((status = 200, description = "A page", body = Page<AccountMove>)))]
pub(crate) async fn list_moves(
    Admin(admin): Admin,
    Query(query): Query<ListQuery>,
) -> Reply<Page<AccountMove>> {
    let all: Vec<AccountMove> = converted(admin.list_account_moves(Empty {}).await?.moves);
    query.select(all, |it| it.address.clone())
}

/// Start to move an account to another shard. Global administrators only.
#[utoipa::path(put, path = "/api/admin/moves/{address}", params(("address" = String, Path)),
    request_body = NewMove, responses((status = 204, description = "Started")))]
pub(crate) async fn move_account(
    Admin(admin): Admin,
    Named(address): Named,
    Json(NewMove { to: shard }): Json<NewMove>,
) -> Done {
    let request = MoveAccountRequest { address, shard };
    admin.move_account(request).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Cancel an account's move. Global administrators only.
#[utoipa::path(delete, path = "/api/admin/moves/{address}", params(("address" = String, Path)),
    responses((status = 204, description = "Cancelled")))]
pub(crate) async fn cancel_move(Admin(admin): Admin, Named(address): Named) -> Done {
    let request = CallOffAccountMoveRequest { address };
    admin.cancel_account_move(request).await?;
    Ok(StatusCode::NO_CONTENT)
}
