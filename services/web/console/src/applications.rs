//! An account's API keys, webhooks and suppressions.

use axum::http::StatusCode;
use postino_proto::admin::v1 as wire;
use postino_proto::store::v1::SuppressedAddress;
use postino_web_login::Json;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::extract::{Admin, Named, Query};
use crate::page::{Done, Reply, converted, number, text};

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Application {
    api_keys: Vec<ApiKey>,
    webhooks: Vec<Webhook>,
    /// Whether bounces and complaints suppress their recipients.
    suppression: bool,
    /// At most 500, in order of address.
    suppressions: Vec<Suppression>,
    /// `after` for the next suppressions; null on the last page.
    next: Option<String>,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
struct ApiKey {
    name: String,
    created_at: u64,
    /// Up to an hour behind. Null if no use is recorded.
    used_at: Option<u64>,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
struct Webhook {
    id: String,
    /// Without its query.
    url: String,
    created_at: u64,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
struct Suppression {
    address: String,
    /// `bounce` stops all mail to the address, and `complaint` only bulk mail.
    reason: &'static str,
    created_at: u64,
}

#[derive(Default, Deserialize, IntoParams)]
#[serde(default, deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct ApplicationQuery {
    /// `next` of the previous page.
    after: String,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct NewApiKey {
    name: String,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct NewWebhook {
    url: String,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct SuppressionSwitch {
    enabled: bool,
}

#[derive(Serialize, ToSchema)]
pub(crate) struct IssuedSecret {
    id: String,
    /// It cannot be shown again.
    secret: String,
}

impl From<wire::ApiKeyEntry> for ApiKey {
    fn from(entry: wire::ApiKeyEntry) -> Self {
        Self {
            name: entry.name,
            created_at: entry.created_ms,
            used_at: number(entry.used_ms),
        }
    }
}

impl From<wire::WebhookEntry> for Webhook {
    fn from(entry: wire::WebhookEntry) -> Self {
        Self {
            id: entry.id,
            url: entry.url,
            created_at: entry.created_ms,
        }
    }
}

impl From<SuppressedAddress> for Suppression {
    fn from(entry: SuppressedAddress) -> Self {
        Self {
            reason: entry.reason(),
            address: entry.address,
            created_at: entry.created_ms,
        }
    }
}

impl From<wire::ApplicationSecret> for IssuedSecret {
    fn from(issued: wire::ApplicationSecret) -> Self {
        Self {
            id: issued.id,
            secret: issued.secret,
        }
    }
}

/// Show an account's API keys, webhooks and suppressions.
#[utoipa::path(get, path = "/api/admin/accounts/{address}/application",
    params(("address" = String, Path), ApplicationQuery),
    responses((status = 200, description = "The lists", body = Application)))]
pub(crate) async fn get_application(
    Admin(admin): Admin,
    Named(address): Named,
    Query(ApplicationQuery { after }): Query<ApplicationQuery>,
) -> Reply<Application> {
    let request = wire::GetApplicationRequest { address, after };
    let application = admin.get_application(request).await?;
    let page = application.suppressed.unwrap_or_default();
    Ok(Json(Application {
        api_keys: converted(application.keys),
        webhooks: converted(application.webhooks),
        suppression: application.suppression,
        suppressions: converted(page.entries),
        next: text(page.next),
    }))
}

/// Create an API key, which can only send as the account.
#[utoipa::path(post, path = "/api/admin/accounts/{address}/api-keys",
    params(("address" = String, Path)), request_body = NewApiKey,
    responses((status = 200, description = "The key", body = IssuedSecret)))]
pub(crate) async fn add_api_key(
    Admin(admin): Admin,
    Named(address): Named,
    Json(NewApiKey { name }): Json<NewApiKey>,
) -> Reply<IssuedSecret> {
    let request = wire::ApiKeyRequest { address, name };
    Ok(Json(admin.add_api_key(request).await?.into()))
}

/// Remove an API key.
#[utoipa::path(delete, path = "/api/admin/accounts/{address}/api-keys/{name}",
    params(("address" = String, Path), ("name" = String, Path)),
    responses((status = 204, description = "Removed")))]
pub(crate) async fn remove_api_key(
    Admin(admin): Admin,
    Named((address, name)): Named<(String, String)>,
) -> Done {
    let request = wire::ApiKeyRequest { address, name };
    admin.remove_api_key(request).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Add a webhook for the events of mail that is sent with the account's API keys.
#[utoipa::path(post, path = "/api/admin/accounts/{address}/webhooks",
    params(("address" = String, Path)), request_body = NewWebhook,
    responses((status = 200, description = "The signing secret", body = IssuedSecret)))]
pub(crate) async fn add_webhook(
    Admin(admin): Admin,
    Named(address): Named,
    Json(NewWebhook { url }): Json<NewWebhook>,
) -> Reply<IssuedSecret> {
    let request = wire::AddWebhookRequest { address, url };
    Ok(Json(admin.add_webhook(request).await?.into()))
}

/// Remove a webhook, and drop its waiting events.
#[utoipa::path(delete, path = "/api/admin/accounts/{address}/webhooks/{id}",
    params(("address" = String, Path), ("id" = String, Path)),
    responses((status = 204, description = "Removed")))]
pub(crate) async fn remove_webhook(
    Admin(admin): Admin,
    Named((address, id)): Named<(String, String)>,
) -> Done {
    let request = wire::RemoveWebhookRequest { address, id };
    admin.remove_webhook(request).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Turn suppression on or off. The entries stay.
#[utoipa::path(put, path = "/api/admin/accounts/{address}/suppression",
    params(("address" = String, Path)), request_body = SuppressionSwitch,
    responses((status = 204, description = "Set")))]
pub(crate) async fn set_suppression(
    Admin(admin): Admin,
    Named(address): Named,
    Json(SuppressionSwitch { enabled }): Json<SuppressionSwitch>,
) -> Done {
    let request = wire::SetSuppressionRequest { address, enabled };
    admin.set_suppression(request).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Lift the suppression of a recipient.
#[utoipa::path(delete, path = "/api/admin/accounts/{address}/suppressions/{recipient}",
    params(("address" = String, Path), ("recipient" = String, Path)),
    responses((status = 204, description = "Lifted")))]
pub(crate) async fn lift_suppression(
    Admin(admin): Admin,
    Named((address, recipient)): Named<(String, String)>,
) -> Done {
    let request = wire::LiftSuppressionRequest { address, recipient };
    admin.lift_suppression(request).await?;
    Ok(StatusCode::NO_CONTENT)
}
