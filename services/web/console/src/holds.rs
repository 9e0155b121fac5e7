//! Legal holds.

use axum::http::StatusCode;
use postino_proto::admin::v1::{AddHoldRequest, HeldAccount, LiftHoldRequest};
use postino_web_login::Json;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::extract::{Admin, Named, Query};
use crate::page::{Done, ListQuery, Page, Reply};

#[derive(Serialize, ToSchema)]
pub(crate) struct Hold {
    address: String,
    reason: String,
    since: u64,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct NewHold {
    /// 1 to 500 characters.
    reason: String,
}

impl From<HeldAccount> for Hold {
    fn from(hold: HeldAccount) -> Self {
        Self {
            address: hold.address,
            reason: hold.reason,
            since: hold.since_ms,
        }
    }
}

/// List the accounts on legal hold.
#[utoipa::path(get, path = "/api/admin/holds", params(ListQuery),
    responses((status = 200, description = "A page", body = Page<Hold>)))]
pub(crate) async fn list_holds(
    Admin(admin): Admin,
    Query(query): Query<ListQuery>,
) -> Reply<Page<Hold>> {
    let page = admin.list_holds(query.into()).await?;
    Ok(Json(Page::of(page.holds, page.next)))
}

/// Put an account on legal hold, or change the reason.
#[utoipa::path(put, path = "/api/admin/holds/{address}",
    params(("address" = String, Path)), request_body = NewHold,
    responses((status = 204, description = "The hold is in force")))]
pub(crate) async fn add_hold(
    Admin(admin): Admin,
    Named(address): Named,
    Json(NewHold { reason }): Json<NewHold>,
) -> Done {
    admin.add_hold(AddHoldRequest { address, reason }).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Lift a legal hold. Mail that only the hold has kept is then erased.
#[utoipa::path(delete, path = "/api/admin/holds/{address}", params(("address" = String, Path)),
    responses((status = 204, description = "Lifted")))]
pub(crate) async fn lift_hold(Admin(admin): Admin, Named(address): Named) -> Done {
    admin.lift_hold(LiftHoldRequest { address }).await?;
    Ok(StatusCode::NO_CONTENT)
}
