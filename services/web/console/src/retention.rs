//! A domain's retention rules.

use axum::http::StatusCode;
use postino_proto::admin::v1::{
    self as admin, PreviewRetentionRequest, RemoveRetentionRequest, SetRetentionRequest,
};
use postino_proto::console::v1::Name;
use postino_web_login::{Json, Problem};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::extract::{Admin, Named, Query};
use crate::page::{Done, Page, Reply};

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct RetentionRule {
    /// inbox, archive, drafts, junk, sent or trash.
    role: String,
    age_ms: u64,
    /// When the rule was set.
    since: u64,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct RetentionAge {
    /// A message is deleted this long after it came into the mailbox: from 1 second to 100 years.
    age_ms: u64,
}

#[derive(Default, Deserialize, IntoParams)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
#[into_params(parameter_in = Query)]
pub(crate) struct PreviewQuery {
    /// With `ageMs`, the rule to try. By default the domain's rules are tried.
    role: String,
    age_ms: Option<u64>,
    /// `next` of the previous page.
    after: String,
}

/// The mail that a rule would delete from one mailbox.
#[derive(Serialize, ToSchema)]
pub(crate) struct ExpiredMail {
    address: String,
    mailbox: String,
    role: String,
    messages: u64,
    bytes: u64,
}

impl From<admin::RetentionRule> for RetentionRule {
    fn from(rule: admin::RetentionRule) -> Self {
        Self {
            role: rule.role,
            age_ms: rule.age_ms,
            since: rule.set_ms,
        }
    }
}

impl From<admin::ExpiredMailbox> for ExpiredMail {
    fn from(expired: admin::ExpiredMailbox) -> Self {
        Self {
            address: expired.address,
            mailbox: expired.mailbox,
            role: expired.role,
            messages: expired.messages,
            bytes: expired.bytes,
        }
    }
}

/// List a domain's retention rules.
#[utoipa::path(get, path = "/api/admin/domains/{domain}/retention", params(("domain" = String, Path)),
    responses((status = 200, description = "All rules", body = Page<RetentionRule>)))]
pub(crate) async fn list_rules(
    Admin(admin): Admin,
    Named(name): Named,
) -> Reply<Page<RetentionRule>> {
    let found = admin.get_retention(Name { name }).await?;
    Ok(Json(Page::of(found.rules, String::new())))
}

/// Count the mail that retention rules would delete now. This changes nothing.
#[utoipa::path(get, path = "/api/admin/domains/{domain}/retention-preview",
    params(("domain" = String, Path), PreviewQuery),
    responses((status = 200, description = "A page", body = Page<ExpiredMail>)))]
pub(crate) async fn preview_rules(
    Admin(admin): Admin,
    Named(domain): Named,
    Query(query): Query<PreviewQuery>,
) -> Reply<Page<ExpiredMail>> {
    if query.role.is_empty() != query.age_ms.is_none() {
        let detail = "Give both \"role\" and \"ageMs\", or neither.";
        return Err(Problem::bad_request(detail));
    }
    let request = PreviewRetentionRequest {
        domain,
        role: query.role,
        age_ms: query.age_ms.unwrap_or_default(),
        after: query.after,
    };
    let page = admin.preview_retention(request).await?;
    Ok(Json(Page::of(page.mailboxes, page.next)))
}

/// Add or replace the retention rule for a mailbox role: inbox, archive, drafts, junk, sent or trash.
#[utoipa::path(put, path = "/api/admin/domains/{domain}/retention/{role}",
    params(("domain" = String, Path), ("role" = String, Path)), request_body = RetentionAge,
    responses((status = 204, description = "Set")))]
pub(crate) async fn set_rule(
    Admin(admin): Admin,
    Named((domain, role)): Named<(String, String)>,
    Json(RetentionAge { age_ms }): Json<RetentionAge>,
) -> Done {
    let request = SetRetentionRequest {
        domain,
        role,
        age_ms,
    };
    admin.set_retention(request).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Remove a retention rule.
#[utoipa::path(delete, path = "/api/admin/domains/{domain}/retention/{role}",
    params(("domain" = String, Path), ("role" = String, Path)),
    responses((status = 204, description = "Removed")))]
pub(crate) async fn remove_rule(
    Admin(admin): Admin,
    Named((domain, role)): Named<(String, String)>,
) -> Done {
    let request = RemoveRetentionRequest { domain, role };
    admin.remove_retention(request).await?;
    Ok(StatusCode::NO_CONTENT)
}
