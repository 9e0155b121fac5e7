//! One-time passwords, recent logins and vacation replies.

use postino_proto::admin::v1 as wire;
use postino_proto::console::v1::{self as console, ResetPasswordRequest};
use postino_web_login::Json;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::extract::{Admin, Named, Query};
use crate::logins::IssuedPassword;
use crate::page::{Reply, converted};

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct NewUser {
    address: String,
    /// The display name.
    #[serde(default)]
    name: String,
}

#[derive(Default, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct PasswordReset {
    revoke_app_passwords: bool,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct RecentLogins {
    /// Newest first: at most 10 entries for logins, and 10 for failures.
    logins: Vec<RecentLogin>,
    /// Milliseconds that clients must wait which have not logged in to the account before.
    account_wait: u64,
    /// Milliseconds that the next TOTP code must wait.
    code_wait: u64,
}

/// Attempts of one client with one protocol and outcome.
#[derive(Serialize, ToSchema)]
struct RecentLogin {
    /// The time of the latest.
    at: u64,
    /// `imap`, `pop3`, `smtp`, `managesieve`, `jmap`, `dav`, `web` or `sso`.
    protocol: String,
    /// The client's IP address.
    client: String,
    /// `accepted`, `wrong-password`, `wrong-code`, `throttled` or `disabled`.
    outcome: String,
    /// Accepted logins within a minute may count as one.
    count: u32,
    /// Milliseconds that this client must wait with this account.
    wait: u64,
}

#[derive(Default, Deserialize, IntoParams)]
#[serde(default, deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct ThrottleQuery {
    /// The IP address of the only client to exempt; by default, all that are throttled.
    client: String,
}

#[derive(Serialize, ToSchema)]
pub(crate) struct LiftedThrottle {
    /// The IP addresses that were exempted.
    clients: Vec<String>,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Vacation {
    enabled: bool,
    /// Replies are sent from this time on.
    from: Option<u64>,
    /// Replies are sent until before this time.
    until: Option<u64>,
    /// Empty: derived from the message's subject.
    #[serde(default)]
    subject: String,
    #[serde(default)]
    text: String,
}

impl From<wire::RecentLogin> for RecentLogin {
    fn from(login: wire::RecentLogin) -> Self {
        let event = login.event.unwrap_or_default();
        Self {
            at: event.at_ms,
            protocol: event.protocol().name().to_owned(),
            outcome: event.outcome().name().to_owned(),
            client: event.client,
            count: event.count,
            wait: login.wait_ms,
        }
    }
}

impl From<wire::Vacation> for Vacation {
    fn from(vacation: wire::Vacation) -> Self {
        Self {
            enabled: vacation.enabled,
            from: vacation.from_ms,
            until: vacation.to_ms,
            subject: vacation.subject,
            text: vacation.text,
        }
    }
}

/// Add an account with a generated password, which must be changed at the first login.
#[utoipa::path(post, path = "/api/admin/users", request_body = NewUser,
    responses((status = 200, description = "The password", body = IssuedPassword)))]
pub(crate) async fn add_user(
    Admin(admin): Admin,
    Json(NewUser { address, name }): Json<NewUser>,
) -> Reply<IssuedPassword> {
    let added = admin.add_user(console::NewUser { address, name }).await?;
    let password = added.password;
    Ok(Json(IssuedPassword { password }))
}

/// Replace an account's password with a generated one, which must be changed at the first login.
#[utoipa::path(post, path = "/api/admin/accounts/{address}/one-time-password",
    params(("address" = String, Path)), request_body = PasswordReset,
    responses((status = 200, description = "The password", body = IssuedPassword)))]
pub(crate) async fn reset_password(
    Admin(admin): Admin,
    Named(address): Named,
    Json(body): Json<PasswordReset>,
) -> Reply<IssuedPassword> {
    let request = ResetPasswordRequest {
        address,
        revoke_app_passwords: body.revoke_app_passwords,
    };
    let password = admin.reset_password(request).await?.password;
    Ok(Json(IssuedPassword { password }))
}

/// List an account's recent logins and failures, with any throttling.
#[utoipa::path(get, path = "/api/admin/accounts/{address}/logins",
    params(("address" = String, Path)),
    responses((status = 200, description = "The logins", body = RecentLogins)))]
pub(crate) async fn list_recent_logins(
    Admin(admin): Admin,
    Named(address): Named,
) -> Reply<RecentLogins> {
    let request = wire::ListRecentLoginsRequest { address };
    let report = admin.list_recent_logins(request).await?;
    Ok(Json(RecentLogins {
        logins: converted(report.logins),
        account_wait: report.account_wait_ms,
        code_wait: report.code_wait_ms,
    }))
}

/// Forget an account's wrong passwords, and let its throttled clients log in to it again.
#[utoipa::path(delete, path = "/api/admin/accounts/{address}/throttle",
    params(("address" = String, Path), ThrottleQuery),
    responses((status = 200, description = "Lifted", body = LiftedThrottle)))]
pub(crate) async fn lift_throttle(
    Admin(admin): Admin,
    Named(address): Named,
    Query(ThrottleQuery { client }): Query<ThrottleQuery>,
) -> Reply<LiftedThrottle> {
    let request = wire::LiftThrottleRequest { address, client };
    let clients = admin.lift_throttle(request).await?.clients;
    Ok(Json(LiftedThrottle { clients }))
}

/// Show an account's vacation reply.
#[utoipa::path(get, path = "/api/admin/accounts/{address}/vacation",
    params(("address" = String, Path)),
    responses((status = 200, description = "The reply", body = Vacation)))]
pub(crate) async fn get_vacation(Admin(admin): Admin, Named(address): Named) -> Reply<Vacation> {
    let request = wire::GetVacationRequest { address };
    Ok(Json(admin.get_vacation(request).await?.into()))
}

/// Replace an account's vacation reply. An HTML version stays unless the text changes.
#[utoipa::path(put, path = "/api/admin/accounts/{address}/vacation",
    params(("address" = String, Path)), request_body = Vacation,
    responses((status = 200, description = "The reply", body = Vacation)))]
pub(crate) async fn set_vacation(
    Admin(admin): Admin,
    Named(address): Named,
    Json(body): Json<Vacation>,
) -> Reply<Vacation> {
    let request = wire::SetVacationRequest {
        address,
        enabled: body.enabled,
        from_ms: body.from,
        to_ms: body.until,
        subject: body.subject,
        text: body.text,
    };
    Ok(Json(admin.set_vacation(request).await?.into()))
}
