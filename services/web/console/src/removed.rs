//! Removed accounts that can still be restored.

use axum::http::StatusCode;
use postino_proto::admin::v1::{self as admin, RemovedAccountRequest};
use postino_web_login::Json;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::extract::{Admin, Named, Query};
use crate::page::{Done, ListQuery, Reply, converted, text};

/// A part of the list. It may be short or empty although more follows.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct RemovedAccounts {
    items: Vec<RemovedAccount>,
    /// `after` for the next page; null on the last one.
    next: Option<String>,
    /// How long a removed account is kept; 0: a removal erases it at once.
    period_ms: u64,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
struct RemovedAccount {
    /// Distinguishes accounts that had the same address.
    id: u64,
    address: String,
    removed_at: u64,
    expires_at: u64,
    /// Its domain was removed too. A domain of that name may now have another owner.
    former_domain: bool,
}

#[derive(Default, Deserialize, IntoParams)]
#[serde(default, deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct RemovedQuery {
    /// Selects one of several removed accounts with this address.
    id: u64,
}

impl From<admin::RemovedAccount> for RemovedAccount {
    fn from(account: admin::RemovedAccount) -> Self {
        Self {
            id: account.account,
            address: account.address,
            removed_at: account.removed_ms,
            expires_at: account.expires_ms,
            former_domain: account.former_domain,
        }
    }
}

/// List the removed accounts that can be restored.
#[utoipa::path(get, path = "/api/admin/removed-accounts", params(ListQuery),
    responses((status = 200, description = "A page", body = RemovedAccounts)))]
pub(crate) async fn list_removed_accounts(
    Admin(admin): Admin,
    Query(query): Query<ListQuery>,
) -> Reply<RemovedAccounts> {
    let page = admin.list_removed_accounts(query.into()).await?;
    Ok(Json(RemovedAccounts {
        items: converted(page.accounts),
        next: text(page.next),
        period_ms: page.period_ms,
    }))
}

/// Restore the latest removed account of an address, without its sessions, tokens and grant.
#[utoipa::path(post, path = "/api/admin/removed-accounts/{address}/restore",
    params(("address" = String, Path), RemovedQuery),
    responses((status = 204, description = "Restored")))]
pub(crate) async fn restore_account(
    Admin(admin): Admin,
    Named(address): Named,
    Query(RemovedQuery { id: account }): Query<RemovedQuery>,
) -> Done {
    let request = RemovedAccountRequest { address, account };
    admin.restore_removed_account(request).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Erase the removed accounts of an address.
#[utoipa::path(delete, path = "/api/admin/removed-accounts/{address}",
    params(("address" = String, Path), RemovedQuery),
    responses((status = 204, description = "Erased")))]
pub(crate) async fn purge_account(
    Admin(admin): Admin,
    Named(address): Named,
    Query(RemovedQuery { id: account }): Query<RemovedQuery>,
) -> Done {
    let request = RemovedAccountRequest { address, account };
    admin.purge_removed_account(request).await?;
    Ok(StatusCode::NO_CONTENT)
}
