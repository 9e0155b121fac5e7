//! An account's TOTP and app passwords.

use axum::http::StatusCode;
use postino_proto::admin::v1::{
    AddAppPasswordRequest, AppPasswordEntry, ResetTotpRequest, RevokeAppPasswordRequest,
};
use postino_proto::console::v1 as wire;
use postino_web_login::Json;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::extract::{Admin, Named};
use crate::page::{Done, Reply, converted, number};

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct AccountLogins {
    /// Of any protocol, or the last use of a session or token; up to an hour behind. Null if none is
    /// recorded.
    last_login_at: Option<u64>,
    totp: bool,
    app_passwords: Vec<AppPassword>,
    /// The user has yet to replace a one-time password. Left out if false.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    one_time_password: bool,
    /// A directory or provider manages the password. Left out if false.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    external: bool,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
struct AppPassword {
    name: String,
    created_at: u64,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct NewAppPassword {
    name: String,
}

#[derive(Serialize, ToSchema)]
pub(crate) struct IssuedPassword {
    /// It cannot be shown again.
    pub(crate) password: String,
}

impl From<wire::AccountLogins> for AccountLogins {
    fn from(logins: wire::AccountLogins) -> Self {
        Self {
            last_login_at: number(logins.last_login_ms),
            totp: logins.totp,
            one_time_password: logins.one_time_password,
            external: logins.external,
            app_passwords: converted(logins.app_passwords),
        }
    }
}

impl From<AppPasswordEntry> for AppPassword {
    fn from(entry: AppPasswordEntry) -> Self {
        Self {
            name: entry.name,
            created_at: entry.created_ms,
        }
    }
}

/// Turn an account's TOTP off, and end its sessions.
#[utoipa::path(delete, path = "/api/admin/accounts/{address}/totp",
    params(("address" = String, Path)), responses((status = 204, description = "Turned off")))]
pub(crate) async fn reset_totp(Admin(admin): Admin, Named(address): Named) -> Done {
    admin.reset_totp(ResetTotpRequest { address }).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Generate an app password.
#[utoipa::path(post, path = "/api/admin/accounts/{address}/app-passwords",
    params(("address" = String, Path)), request_body = NewAppPassword,
    responses((status = 200, description = "The password", body = IssuedPassword)))]
pub(crate) async fn add_app_password(
    Admin(admin): Admin,
    Named(address): Named,
    Json(NewAppPassword { name }): Json<NewAppPassword>,
) -> Reply<IssuedPassword> {
    let request = AddAppPasswordRequest { address, name };
    let password = admin.add_app_password(request).await?.password;
    Ok(Json(IssuedPassword { password }))
}

/// Revoke an app password.
#[utoipa::path(delete, path = "/api/admin/accounts/{address}/app-passwords/{name}",
    params(("address" = String, Path), ("name" = String, Path)),
    responses((status = 204, description = "Revoked")))]
pub(crate) async fn revoke_app_password(
    Admin(admin): Admin,
    Named((address, name)): Named<(String, String)>,
) -> Done {
    let request = RevokeAppPasswordRequest { address, name };
    admin.revoke_app_password(request).await?;
    Ok(StatusCode::NO_CONTENT)
}
