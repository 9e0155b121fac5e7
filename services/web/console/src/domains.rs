//! Domains, their DNS records and their DKIM keys.

use axum::extract::State;
use axum::http::StatusCode;
use postino_proto::admin::v1::{
    AddDomainRequest, GenerateDkimKeyRequest, ImportDkimKeyRequest, PublicDkimKey,
    RemoveDomainRequest, RetireDkimKeyRequest,
};
use postino_proto::console::v1::{DomainEntry, Name};
use postino_proto::routing::v1::{DescribeZoneRequest, ZoneRecord, ZoneRecordState};
use postino_proto::store::v1::DkimKeyState;
use postino_web_login::{Json, Problem};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::Console;
use crate::domain_limits::{self, LimitedDomain};
use crate::extract::{Admin, Named, Query};
use crate::page::{Done, ListQuery, Page, Reply, converted, text};

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Domain {
    name: String,
    alias_of: Option<String>,
}

#[derive(Serialize, ToSchema)]
pub(crate) struct DomainDetails {
    #[serde(flatten)]
    domain: Domain,
    accounts: u64,
    aliases: u64,
    keys: Vec<DkimKey>,
    /// Absent if the domain has no limits.
    #[serde(skip_serializing_if = "Option::is_none")]
    limits: Option<LimitedDomain>,
    /// Split delivery is on. Left out if false.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    split: bool,
    /// It only sends: its mailboxes are on another server. Left out if false.
    #[serde(rename = "sendOnly", skip_serializing_if = "std::ops::Not::not")]
    send_only: bool,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct NewDomain {
    name: String,
}

#[derive(Serialize, ToSchema)]
pub(crate) struct DkimKey {
    selector: String,
    algorithm: String,
    state: KeyState,
    /// The name of its TXT record.
    name: String,
    /// The value of its TXT record.
    record: String,
    since: u64,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
enum KeyState {
    Pending,
    Active,
    Replaced,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct NewKey {
    /// `rsa` or `ed25519`.
    algorithm: String,
    /// The key is pending, and replaces the active one once its record is published.
    #[serde(default)]
    rotate: bool,
    /// The name of the key in DNS; by default a random one.
    #[serde(default)]
    selector: String,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct ExistingKey {
    /// PKCS#8 or PKCS#1 PEM, or rspamd's Ed25519 format.
    private_key: String,
    /// The key is pending until its record is published. Otherwise it signs at once.
    #[serde(default)]
    when_published: bool,
}

#[derive(Default, Deserialize, IntoParams)]
#[serde(default, deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct RetireQuery {
    /// Needed for an active key.
    force: bool,
}

#[derive(Default, Deserialize, IntoParams)]
#[serde(default, deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct ZoneQuery {
    /// Look each record up in DNS.
    check: bool,
    /// The host that receives mail; by default the cluster's.
    hostname: String,
}

#[derive(Serialize, ToSchema)]
pub(crate) struct Zone {
    hostname: String,
    warnings: Vec<String>,
    records: Vec<Record>,
    notes: Vec<String>,
}

#[derive(Serialize, ToSchema)]
struct Record {
    name: String,
    #[serde(rename = "type")]
    kind: String,
    /// A TXT value is whole and has no quotes.
    value: String,
    purpose: String,
    /// As a line of a zone file.
    line: String,
    /// Null without `check`.
    state: Option<RecordState>,
    /// The records that are there instead.
    found: Vec<String>,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
enum RecordState {
    Set,
    Missing,
    Differs,
    Unknown,
}

impl From<DomainEntry> for Domain {
    fn from(entry: DomainEntry) -> Self {
        Self {
            name: entry.name,
            alias_of: text(entry.alias_of),
        }
    }
}

impl From<PublicDkimKey> for DkimKey {
    fn from(key: PublicDkimKey) -> Self {
        Self {
            state: match key.state() {
                DkimKeyState::Pending => KeyState::Pending,
                DkimKeyState::Active => KeyState::Active,
                DkimKeyState::Replaced | DkimKeyState::Unspecified => KeyState::Replaced,
            },
            selector: key.selector,
            algorithm: key.algorithm,
            name: key.name,
            record: key.record,
            since: key.since_ms,
        }
    }
}

impl From<ZoneRecord> for Record {
    fn from(record: ZoneRecord) -> Self {
        Self {
            state: match record.state() {
                ZoneRecordState::Unspecified => None,
                ZoneRecordState::Set => Some(RecordState::Set),
                ZoneRecordState::Missing => Some(RecordState::Missing),
                ZoneRecordState::Differs => Some(RecordState::Differs),
                ZoneRecordState::Unknown => Some(RecordState::Unknown),
            },
            name: record.name,
            kind: record.kind,
            value: record.value,
            purpose: record.purpose,
            line: record.line,
            found: record.found,
        }
    }
}

/// List domains.
#[utoipa::path(get, path = "/api/admin/domains", params(ListQuery),
    responses((status = 200, description = "A page", body = Page<Domain>)))]
pub(crate) async fn list_domains(
    Admin(admin): Admin,
    Query(query): Query<ListQuery>,
) -> Reply<Page<Domain>> {
    let page = admin.list_domains(query.into()).await?;
    Ok(Json(Page::of(page.domains, page.next)))
}

/// Add a domain with an RSA DKIM key. Global administrators only.
#[utoipa::path(post, path = "/api/admin/domains", request_body = NewDomain,
    responses((status = 204, description = "Added")))]
pub(crate) async fn add_domain(Admin(admin): Admin, Json(body): Json<NewDomain>) -> Done {
    let domain = body.name.clone();
    admin.add_domain(AddDomainRequest { domain }).await?;
    let request = GenerateDkimKeyRequest {
        domain: body.name,
        algorithm: "rsa".to_owned(),
        selector: String::new(),
    };
    admin.generate_key(request).await.map_err(|error| {
        let problem = Problem::from(error);
        let detail = format!(
            "The domain was added without a DKIM key: {}",
            problem.detail()
        );
        Problem::new(problem.status(), detail)
    })?;
    Ok(StatusCode::NO_CONTENT)
}

/// Show a domain.
#[utoipa::path(get, path = "/api/admin/domains/{domain}", params(("domain" = String, Path)),
    responses((status = 200, description = "The domain", body = DomainDetails)))]
pub(crate) async fn get_domain(Admin(admin): Admin, Named(name): Named) -> Reply<DomainDetails> {
    let details = admin.get_domain(Name { name }).await?;
    Ok(Json(DomainDetails {
        domain: details.domain.unwrap_or_default().into(),
        accounts: details.accounts,
        aliases: details.aliases,
        keys: converted(details.keys),
        limits: details.limits.and_then(domain_limits::described),
        split: details.split,
        send_only: details.send_only,
    }))
}

/// Remove a domain that has no accounts or aliases. Global administrators only.
#[utoipa::path(delete, path = "/api/admin/domains/{domain}", params(("domain" = String, Path)),
    responses((status = 204, description = "Removed")))]
pub(crate) async fn remove_domain(Admin(admin): Admin, Named(domain): Named) -> Done {
    admin.remove_domain(RemoveDomainRequest { domain }).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// List the DNS records that a domain needs, and check them.
#[utoipa::path(get, path = "/api/admin/domains/{domain}/dns",
    params(("domain" = String, Path), ZoneQuery),
    responses((status = 200, description = "The records", body = Zone)))]
pub(crate) async fn get_zone(
    State(console): State<Console>,
    Admin(admin): Admin,
    Named(domain): Named,
    Query(query): Query<ZoneQuery>,
) -> Reply<Zone> {
    let request = DescribeZoneRequest {
        domain,
        hostname: query.hostname,
        check: query.check,
    };
    let zone = console
        .routing
        .describe_zone(admin.token(), request)
        .await?;
    Ok(Json(Zone {
        hostname: zone.hostname,
        warnings: zone.warnings,
        notes: zone.notes,
        records: converted(zone.records),
    }))
}

/// Create a DKIM key.
#[utoipa::path(post, path = "/api/admin/domains/{domain}/keys", params(("domain" = String, Path)),
    request_body = NewKey, responses((status = 200, description = "The key", body = DkimKey)))]
pub(crate) async fn add_key(
    Admin(admin): Admin,
    Named(domain): Named,
    Json(body): Json<NewKey>,
) -> Reply<DkimKey> {
    let request = GenerateDkimKeyRequest {
        domain,
        algorithm: body.algorithm,
        selector: body.selector,
    };
    let mut list = match body.rotate {
        true => admin.rotate_key(request).await?,
        false => admin.generate_key(request).await?,
    };
    let missing = || Problem::unavailable("the store returned no DKIM key");
    Ok(Json(list.keys.pop().ok_or_else(missing)?.into()))
}

/// Import a DKIM key.
#[utoipa::path(put, path = "/api/admin/domains/{domain}/keys/{selector}",
    params(("domain" = String, Path), ("selector" = String, Path)), request_body = ExistingKey,
    responses((status = 200, description = "The key", body = DkimKey)))]
pub(crate) async fn import_key(
    Admin(admin): Admin,
    Named((domain, selector)): Named<(String, String)>,
    Json(body): Json<ExistingKey>,
) -> Reply<DkimKey> {
    let request = ImportDkimKeyRequest {
        domain,
        selector,
        key_file: body.private_key.into(),
        when_published: body.when_published,
    };
    let mut list = admin.import_key(request).await?;
    let missing = || Problem::unavailable("the store returned no DKIM key");
    Ok(Json(list.keys.pop().ok_or_else(missing)?.into()))
}

/// Delete a DKIM key.
#[utoipa::path(delete, path = "/api/admin/domains/{domain}/keys/{selector}",
    params(("domain" = String, Path), ("selector" = String, Path), RetireQuery),
    responses((status = 204, description = "Deleted")))]
pub(crate) async fn retire_key(
    Admin(admin): Admin,
    Named((domain, selector)): Named<(String, String)>,
    Query(query): Query<RetireQuery>,
) -> Done {
    let request = RetireDkimKeyRequest {
        domain,
        selector,
        force: query.force,
    };
    admin.retire_key(request).await?;
    Ok(StatusCode::NO_CONTENT)
}
