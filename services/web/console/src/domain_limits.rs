//! The limits of domains.

use axum::http::StatusCode;
use postino_proto::admin::v1::{GetDomainLimitsResponse, SetDomainLimitsRequest};
use postino_web_login::Json;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::extract::{Admin, Named};
use crate::page::Done;

/// 0 is no limit.
#[derive(Default, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct DomainLimits {
    /// Including shared mailboxes and rooms.
    accounts: u64,
    /// The largest quota of one account.
    max_quota_bytes: u64,
    /// Of all accounts together.
    storage_bytes: u64,
    /// Remote recipients of all accounts within 24 hours.
    daily_recipients: u32,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct LimitedDomain {
    #[serde(flatten)]
    limits: DomainLimits,
    /// The last sum of its accounts' usage.
    used_storage_bytes: u64,
    /// New mail is deferred.
    storage_full: bool,
}

/// `None` for a domain without limits.
pub(crate) fn described(found: GetDomainLimitsResponse) -> Option<LimitedDomain> {
    let (limits, usage) = (found.limits?, found.usage.unwrap_or_default());
    Some(LimitedDomain {
        limits: DomainLimits {
            accounts: limits.accounts,
            max_quota_bytes: limits.quota_octets,
            storage_bytes: limits.storage_octets,
            daily_recipients: limits.daily_recipients,
        },
        used_storage_bytes: usage.octets,
        storage_full: usage.full,
    })
}

/// Replace all limits of a domain. Global administrators only.
#[utoipa::path(put, path = "/api/admin/domains/{domain}/limits", params(("domain" = String, Path)),
    request_body = DomainLimits, responses((status = 204, description = "Set")))]
pub(crate) async fn set_domain_limits(
    Admin(admin): Admin,
    Named(domain): Named,
    Json(body): Json<DomainLimits>,
) -> Done {
    let request = SetDomainLimitsRequest {
        domain,
        accounts: body.accounts,
        quota_octets: body.max_quota_bytes,
        storage_octets: body.storage_bytes,
        daily_recipients: body.daily_recipients,
    };
    admin.set_domain_limits(request).await?;
    Ok(StatusCode::NO_CONTENT)
}
