//! Domain aliases. The list of domains shows them as `aliasOf`.

use axum::http::StatusCode;
use postino_proto::admin::v1::{AddDomainAliasRequest, RemoveDomainAliasRequest};
use postino_web_login::Json;
use serde::Deserialize;
use utoipa::ToSchema;

use crate::extract::{Admin, Named};
use crate::page::Done;

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct DomainAlias {
    /// A hosted domain. Mail for NAME@DOMAIN goes to NAME@TARGET, unless DOMAIN has that name.
    target: String,
}

/// Make a hosted domain an alias of another one.
#[utoipa::path(put, path = "/api/admin/domains/{domain}/alias", params(("domain" = String, Path)),
    request_body = DomainAlias, responses((status = 204, description = "Set")))]
pub(crate) async fn set_domain_alias(
    Admin(admin): Admin,
    Named(domain): Named,
    Json(DomainAlias { target }): Json<DomainAlias>,
) -> Done {
    let request = AddDomainAliasRequest { domain, target };
    admin.add_domain_alias(request).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// End a domain alias. The domain stays hosted.
#[utoipa::path(delete, path = "/api/admin/domains/{domain}/alias",
    params(("domain" = String, Path)), responses((status = 204, description = "Ended")))]
pub(crate) async fn remove_domain_alias(Admin(admin): Admin, Named(domain): Named) -> Done {
    let request = RemoveDomainAliasRequest { domain };
    admin.remove_domain_alias(request).await?;
    Ok(StatusCode::NO_CONTENT)
}
