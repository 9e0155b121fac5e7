//! Offboarding a leaver, and changing an account's kind.

use axum::http::StatusCode;
use postino_proto::admin::v1::{ConvertAccountRequest, OffboardAccountRequest};
use postino_web_login::Json;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::extract::{Admin, Named};
use crate::page::{Done, Reply};

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct Offboard {
    /// The colleague who gets the mailbox and the meetings.
    to: String,
    /// Cancels the meetings instead of handing them over.
    #[serde(default)]
    cancel_meetings: bool,
    /// Only lists the steps.
    #[serde(default)]
    dry_run: bool,
}

#[derive(Serialize, ToSchema)]
pub(crate) struct Offboarding {
    steps: Vec<OffboardingStep>,
    /// Why the request must be repeated; empty if all is done.
    unfinished: String,
}

#[derive(Serialize, ToSchema)]
pub(crate) struct OffboardingStep {
    /// Such as "meeting_cancelled".
    kind: String,
    /// In English.
    text: String,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Conversion {
    kind: AccountKind,
}

#[derive(Deserialize, ToSchema, PartialEq)]
#[serde(rename_all = "camelCase")]
pub(crate) enum AccountKind {
    User,
    Shared,
    Room,
}

/// End a leaver's access, share the mailbox with a colleague, and hand over or cancel the meetings.
#[utoipa::path(post, path = "/api/admin/accounts/{address}/offboard",
    params(("address" = String, Path)), request_body = Offboard,
    responses((status = 200, description = "The steps", body = Offboarding)))]
pub(crate) async fn offboard_account(
    Admin(admin): Admin,
    Named(address): Named,
    Json(body): Json<Offboard>,
) -> Reply<Offboarding> {
    let request = OffboardAccountRequest {
        address,
        colleague: body.to,
        cancel_meetings: body.cancel_meetings,
        dry_run: body.dry_run,
    };
    let response = admin.offboard_account(request).await?;
    let steps = response.steps.into_iter().map(|it| OffboardingStep {
        kind: it.kind,
        text: it.text,
    });
    Ok(Json(Offboarding {
        steps: steps.collect(),
        unfinished: response.unfinished,
    }))
}

/// Turn an account into a shared mailbox, a room or a disabled user.
#[utoipa::path(put, path = "/api/admin/accounts/{address}/kind",
    params(("address" = String, Path)), request_body = Conversion,
    responses((status = 204, description = "Converted")))]
pub(crate) async fn convert_account(
    Admin(admin): Admin,
    Named(address): Named,
    Json(body): Json<Conversion>,
) -> Done {
    let request = ConvertAccountRequest {
        address,
        shared: body.kind != AccountKind::User,
        room: body.kind == AccountKind::Room,
    };
    admin.convert_account(request).await?;
    Ok(StatusCode::NO_CONTENT)
}
