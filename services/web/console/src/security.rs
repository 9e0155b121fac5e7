//! Securing a compromised account, and mail that is passed on to outside addresses.

use axum::http::StatusCode;
use postino_proto::admin::v1::{
    self as wire, ListForwardingRequest, SecureAccountRequest, SetOutsideForwardingRequest,
};
use postino_web_login::Json;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::extract::{Admin, Named, Query};
use crate::page::{Done, Page, Reply, converted, cursor, number, text};

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct Securing {
    /// Lists the steps, and changes nothing.
    #[serde(default)]
    dry_run: bool,
}

#[derive(Serialize, ToSchema)]
pub(crate) struct SecuringReport {
    /// In the order in which they can be undone.
    steps: Vec<SecuringStep>,
    /// What to check or do.
    advice: Vec<String>,
    /// Why steps are missing. Unless this is empty, repeat the request.
    failures: Vec<String>,
}

#[derive(Serialize, ToSchema)]
pub(crate) struct SecuringStep {
    /// login, queue, forwarding, script, vacation, share, limit or identity.
    kind: String,
    action: String,
    /// The shell command that undoes it.
    restore: Option<String>,
}

#[derive(Serialize, ToSchema)]
pub(crate) struct ForwardingTarget {
    /// The account.
    address: String,
    /// forward, redirect or notify.
    by: String,
    target: String,
    /// It is not hosted, belongs to another organisation, or is computed by a script.
    outside: bool,
    /// Why it gets no mail now.
    suspended: Option<String>,
}

#[derive(Default, Deserialize, IntoParams)]
#[serde(default, deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct ForwardingQuery {
    /// Only the accounts of this domain.
    domain: String,
    /// Only outside targets.
    outside: bool,
    /// `next` of the previous page.
    after: String,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct OutsideForwarding {
    forbidden: bool,
}

/// The name of a protobuf `Kind` in JSON.
fn kind(name: &str) -> String {
    name.trim_start_matches("KIND_").to_ascii_lowercase()
}

impl From<wire::SecuringStep> for SecuringStep {
    fn from(step: wire::SecuringStep) -> Self {
        Self {
            kind: kind(step.kind().as_str_name()),
            action: step.action,
            restore: text(step.restore),
        }
    }
}

/// End an account's logins, hold its queued mail, and suspend all that passes its mail on.
#[utoipa::path(post, path = "/api/admin/accounts/{address}/secure",
    params(("address" = String, Path)), request_body = Securing,
    responses((status = 200, description = "The steps", body = SecuringReport)))]
pub(crate) async fn secure_account(
    Admin(admin): Admin,
    Named(address): Named,
    Json(Securing { dry_run }): Json<Securing>,
) -> Reply<SecuringReport> {
    let request = SecureAccountRequest { address, dry_run };
    let report = admin.secure_account(request).await?;
    Ok(Json(SecuringReport {
        steps: converted(report.steps),
        advice: report.advice,
        failures: report.failures,
    }))
}

/// List where accounts send their mail on, by forwarding and by Sieve. Global administrators only.
#[utoipa::path(get, path = "/api/admin/forwarding", params(ForwardingQuery),
    responses((status = 200, description = "A page", body = Page<ForwardingTarget>)))]
pub(crate) async fn list_forwarding(
    Admin(admin): Admin,
    Query(query): Query<ForwardingQuery>,
) -> Reply<Page<ForwardingTarget>> {
    let request = ListForwardingRequest {
        address: String::new(),
        after: cursor(&query.after)?,
        domain: query.domain,
    };
    let page = admin.list_forwarding(request).await?;
    let mut items = Vec::new();
    for account in page.accounts {
        for target in account.targets {
            if target.outside || !query.outside {
                items.push(ForwardingTarget {
                    address: account.address.clone(),
                    by: kind(target.kind().as_str_name()),
                    target: target.address,
                    outside: target.outside,
                    suspended: text(target.suspended),
                });
            }
        }
    }
    let next = number(page.next).map(|it| it.to_string());
    Ok(Json(Page::of(items, next.unwrap_or_default())))
}

/// Forbid or allow a domain's accounts to send their mail on to outside addresses. Global administrators only.
#[utoipa::path(put, path = "/api/admin/domains/{domain}/outside-forwarding",
    params(("domain" = String, Path)), request_body = OutsideForwarding,
    responses((status = 204, description = "Set")))]
pub(crate) async fn set_outside_forwarding(
    Admin(admin): Admin,
    Named(domain): Named,
    Json(OutsideForwarding { forbidden }): Json<OutsideForwarding>,
) -> Done {
    let request = SetOutsideForwardingRequest { domain, forbidden };
    admin.set_outside_forwarding(request).await?;
    Ok(StatusCode::NO_CONTENT)
}
