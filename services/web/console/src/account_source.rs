//! An account and the system that manages it.

use axum::http::StatusCode;
use postino_proto::admin::v1::{
    GetAccountSourceRequest, RemovePasswordRequest, SetAdoptionRequest,
};
use postino_web_login::Json;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::extract::{Admin, Named};
use crate::page::{Done, Reply};

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct AccountSource {
    ldap: bool,
    scim: bool,
    sso: bool,
    /// It has a password of its own, which applies instead of the directory's.
    local_password: bool,
    /// It is held, was restored or has lost its LDAP entry, so an adoption needs consent.
    needs_consent: bool,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Adoption {
    allowed: bool,
}

/// Show which systems an account is linked to.
#[utoipa::path(get, path = "/api/admin/accounts/{address}/source",
    params(("address" = String, Path)),
    responses((status = 200, description = "The links", body = AccountSource)))]
pub(crate) async fn get_account_source(
    Admin(admin): Admin,
    Named(address): Named,
) -> Reply<AccountSource> {
    let request = GetAccountSourceRequest { address };
    let source = admin.get_account_source(request).await?;
    Ok(Json(AccountSource {
        ldap: source.ldap,
        scim: source.scim,
        sso: source.sso,
        local_password: source.local_password,
        needs_consent: source.needs_consent,
    }))
}

/// Allow or refuse the next adoption of an account by LDAP, SCIM or single sign-on.
#[utoipa::path(put, path = "/api/admin/accounts/{address}/adoption",
    params(("address" = String, Path)), request_body = Adoption,
    responses((status = 204, description = "Set")))]
pub(crate) async fn set_adoption(
    Admin(admin): Admin,
    Named(address): Named,
    Json(Adoption { allowed }): Json<Adoption>,
) -> Done {
    let request = SetAdoptionRequest { address, allowed };
    admin.set_adoption(request).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Remove a linked account's local password, so that the directory's applies again.
#[utoipa::path(delete, path = "/api/admin/accounts/{address}/password",
    params(("address" = String, Path)), responses((status = 204, description = "Removed")))]
pub(crate) async fn remove_password(Admin(admin): Admin, Named(address): Named) -> Done {
    let request = RemovePasswordRequest { address };
    admin.remove_password(request).await?;
    Ok(StatusCode::NO_CONTENT)
}
