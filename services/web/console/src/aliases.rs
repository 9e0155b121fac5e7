//! Aliases.

use axum::http::StatusCode;
use postino_proto::admin::v1::{AddAliasRequest, ChangeAliasRequest, RemoveAliasRequest};
use postino_proto::console::v1 as wire;
use postino_web_login::Json;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::extract::{Admin, Named, Query};
use crate::page::{Done, ListQuery, Page, Reply};

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Alias {
    /// `@DOMAIN` is a catch-all.
    address: String,
    targets: Vec<String>,
    /// Targets in hosted domains that the caller does not administer.
    hidden_targets: u32,
    /// Those of `targets` that are hosted and reach no mailbox. Absent if there are none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    dead_targets: Vec<String>,
    /// Former targets whose account, group or alias was removed. They get no mail. Absent if there are none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    gone_targets: Vec<String>,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Targets {
    targets: Vec<String>,
}

#[derive(Default, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct TargetChange {
    add: Vec<String>,
    remove: Vec<String>,
}

impl From<wire::Alias> for Alias {
    fn from(alias: wire::Alias) -> Self {
        Self {
            address: alias.address,
            targets: alias.targets,
            hidden_targets: alias.hidden_targets,
            dead_targets: alias.dead_targets,
            gone_targets: alias.gone_targets,
        }
    }
}

/// List aliases.
#[utoipa::path(get, path = "/api/admin/aliases", params(ListQuery),
    responses((status = 200, description = "A page", body = Page<Alias>)))]
pub(crate) async fn list_aliases(
    Admin(admin): Admin,
    Query(query): Query<ListQuery>,
) -> Reply<Page<Alias>> {
    let page = admin.list_aliases(query.into()).await?;
    Ok(Json(Page::of(page.aliases, page.next)))
}

/// Add an alias, or replace its targets. Those that the caller cannot see stay.
#[utoipa::path(put, path = "/api/admin/aliases/{address}", params(("address" = String, Path)),
    request_body = Targets, responses((status = 204, description = "Set")))]
pub(crate) async fn set_alias(
    Admin(admin): Admin,
    Named(address): Named,
    Json(body): Json<Targets>,
) -> Done {
    let targets = body.targets;
    admin
        .set_alias(AddAliasRequest { address, targets })
        .await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Add and remove targets of an alias, and keep its other targets.
#[utoipa::path(patch, path = "/api/admin/aliases/{address}", params(("address" = String, Path)),
    request_body = TargetChange, responses((status = 204, description = "Changed")))]
pub(crate) async fn change_alias(
    Admin(admin): Admin,
    Named(address): Named,
    Json(TargetChange { add, remove }): Json<TargetChange>,
) -> Done {
    let request = ChangeAliasRequest {
        address,
        add,
        remove,
    };
    admin.change_alias(request).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Remove an alias.
#[utoipa::path(delete, path = "/api/admin/aliases/{address}", params(("address" = String, Path)),
    responses((status = 204, description = "Removed")))]
pub(crate) async fn remove_alias(Admin(admin): Admin, Named(address): Named) -> Done {
    let request = RemoveAliasRequest {
        address,
        ..RemoveAliasRequest::default()
    };
    admin.remove_alias(request).await?;
    Ok(StatusCode::NO_CONTENT)
}
