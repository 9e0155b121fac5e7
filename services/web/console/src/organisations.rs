//! Organisations: sets of domains, between which only mail crosses.

use axum::http::StatusCode;
use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine as _};
use postino_proto::admin::v1::{
    self as wire, AddOrganisationRequest, ListCrossingsRequest, ListOrganisationsRequest,
    OrganisationEntry, RemoveOrganisationRequest,
};
use postino_proto::console::v1::Listing;
use postino_web_login::Json;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::extract::{Admin, Named, Query};
use crate::page::{Done, ListQuery, Page, Reply, bad_cursor, converted};

#[derive(Serialize, ToSchema)]
pub(crate) struct Organisation {
    name: String,
    /// With domain aliases.
    domains: Vec<String>,
}

#[derive(Serialize, ToSchema)]
pub(crate) struct Organisations {
    items: Vec<Organisation>,
    /// The domains in no organisation, if they have different administrators.
    unseparated: Vec<String>,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct OrganisationDomains {
    /// Hosted domains. Their domain aliases join with them.
    domains: Vec<String>,
}

#[derive(Serialize, ToSchema)]
pub(crate) struct Crossing {
    /// `alias`, `member` or `share`.
    kind: String,
    /// The alias, the group or the owner.
    from: String,
    /// The target, the member or the grantee.
    to: String,
    /// A share that no global administrator has allowed. It gives no rights.
    suspended: bool,
}

impl From<OrganisationEntry> for Organisation {
    fn from(entry: OrganisationEntry) -> Self {
        Self {
            name: entry.name,
            domains: entry.domains,
        }
    }
}

impl From<wire::Crossing> for Crossing {
    fn from(crossing: wire::Crossing) -> Self {
        Self {
            kind: crossing.kind,
            from: crossing.from,
            to: crossing.to,
            suspended: crossing.suspended,
        }
    }
}

/// List all organisations.
#[utoipa::path(get, path = "/api/admin/organisations",
    responses((status = 200, description = "All organisations", body = Organisations)))]
pub(crate) async fn list_organisations(Admin(admin): Admin) -> Reply<Organisations> {
    let listed = admin
        .list_organisations(ListOrganisationsRequest {})
        .await?;
    Ok(Json(Organisations {
        items: converted(listed.organisations),
        unseparated: listed.unseparated,
    }))
}

/// Create an organisation, or add domains to it.
#[utoipa::path(post, path = "/api/admin/organisations/{name}",
    params(("name" = String, Path)), request_body = OrganisationDomains,
    responses((status = 204, description = "In force")))]
pub(crate) async fn add_organisation(
    Admin(admin): Admin,
    Named(name): Named,
    Json(OrganisationDomains { domains }): Json<OrganisationDomains>,
) -> Done {
    let request = AddOrganisationRequest { name, domains };
    admin.add_organisation(request).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Remove an organisation. Its domains stay hosted.
#[utoipa::path(delete, path = "/api/admin/organisations/{name}", params(("name" = String, Path)),
    responses((status = 204, description = "Removed")))]
pub(crate) async fn remove_organisation(Admin(admin): Admin, Named(name): Named) -> Done {
    let domains = Vec::new();
    let request = RemoveOrganisationRequest { name, domains };
    admin.remove_organisation(request).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Take a domain and its domain aliases out of an organisation.
#[utoipa::path(delete, path = "/api/admin/organisations/{name}/{domain}",
    params(("name" = String, Path), ("domain" = String, Path)),
    responses((status = 204, description = "Removed")))]
pub(crate) async fn remove_organisation_domain(
    Admin(admin): Admin,
    Named((name, domain)): Named<(String, String)>,
) -> Done {
    let domains = vec![domain];
    let request = RemoveOrganisationRequest { name, domains };
    admin.remove_organisation(request).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// List the shares, group members and aliases that lead to another organisation. A page can exceed `limit`.
#[utoipa::path(get, path = "/api/admin/crossings", params(ListQuery),
    responses((status = 200, description = "A page", body = Page<Crossing>)))]
pub(crate) async fn list_crossings(
    Admin(admin): Admin,
    Query(query): Query<ListQuery>,
) -> Reply<Page<Crossing>> {
    let listing = Listing::from(query);
    let after = BASE64_URL_SAFE_NO_PAD.decode(listing.after);
    let request = ListCrossingsRequest {
        organisation: String::new(),
        after: after.map_err(|_| bad_cursor())?.into(),
    };
    let mut page = admin.list_crossings(request).await?;
    let text = listing.text.to_lowercase();
    let suffix = format!("@{}", listing.domain.to_lowercase());
    page.crossings.retain(|it| {
        let ends = [it.from.to_lowercase(), it.to.to_lowercase()];
        ends.iter().any(|end| end.contains(&text))
            && (listing.domain.is_empty() || ends.iter().any(|end| end.ends_with(&suffix)))
    });
    let next = BASE64_URL_SAFE_NO_PAD.encode(page.next);
    Ok(Json(Page::of(page.crossings, next)))
}
