//! Display names, and renames of accounts, groups and domains.

use axum::http::StatusCode;
use postino_proto::admin::v1::{
    RenameAccountRequest, RenameDomainRequest, RenameGroupRequest, SetAccountNameRequest,
};
use postino_web_login::Json;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::extract::{Admin, Named};
use crate::page::{Done, Reply};

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct DisplayName {
    /// At most 256 characters. Empty removes it.
    name: String,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Rename {
    /// The new address or domain.
    to: String,
}

#[derive(Serialize, ToSchema)]
pub(crate) struct RenameProgress {
    /// If false, the store goes on by itself. Repeat the request to see its progress.
    done: bool,
    /// Addresses in the new domain.
    moved: u64,
    /// Addresses in the old domain.
    remaining: u64,
}

/// Set an account's display name.
#[utoipa::path(put, path = "/api/admin/accounts/{address}/name",
    params(("address" = String, Path)), request_body = DisplayName,
    responses((status = 204, description = "Set")))]
pub(crate) async fn set_name(
    Admin(admin): Admin,
    Named(address): Named,
    Json(body): Json<DisplayName>,
) -> Done {
    let request = SetAccountNameRequest {
        address,
        name: body.name,
    };
    admin.set_account_name(request).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Rename an account. The old address becomes an alias.
#[utoipa::path(post, path = "/api/admin/accounts/{address}/rename",
    params(("address" = String, Path)), request_body = Rename,
    responses((status = 204, description = "Renamed")))]
pub(crate) async fn rename_account(
    Admin(admin): Admin,
    Named(address): Named,
    Json(body): Json<Rename>,
) -> Done {
    let request = RenameAccountRequest {
        address,
        new_address: body.to,
    };
    admin.rename_account(request).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Rename a group. The old address becomes an alias.
#[utoipa::path(post, path = "/api/admin/groups/{address}/rename",
    params(("address" = String, Path)), request_body = Rename,
    responses((status = 204, description = "Renamed")))]
pub(crate) async fn rename_group(
    Admin(admin): Admin,
    Named(address): Named,
    Json(body): Json<Rename>,
) -> Done {
    let request = RenameGroupRequest {
        address,
        new_address: body.to,
    };
    admin.rename_group(request).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Rename a domain. The old one becomes a domain alias.
#[utoipa::path(post, path = "/api/admin/domains/{domain}/rename",
    params(("domain" = String, Path)), request_body = Rename,
    responses((status = 200, description = "The progress", body = RenameProgress)))]
pub(crate) async fn rename_domain(
    Admin(admin): Admin,
    Named(domain): Named,
    Json(body): Json<Rename>,
) -> Reply<RenameProgress> {
    let request = RenameDomainRequest {
        domain,
        new_domain: body.to,
    };
    let progress = admin.rename_domain(request).await?;
    Ok(Json(RenameProgress {
        done: progress.done,
        moved: progress.moved,
        remaining: progress.remaining,
    }))
}
