//! The Sieve scripts of accounts and domains.

use axum::http::StatusCode;
use postino_client::ConsoleClient;
use postino_proto::admin::v1::{
    ChangeAccountScriptsRequest, GetAccountScriptRequest, GetDomainScriptsRequest,
    ListAccountScriptsRequest, ScriptStage, SetDomainScriptRequest,
};
use postino_proto::store::v1::script_change::Change;
use postino_proto::store::v1::{PutScript, ScriptKey};
use postino_web_login::{Json, Problem};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::extract::{Admin, LargeJson, Named, Query};
use crate::page::{Done, ListQuery, Page, Reply};

#[derive(Serialize, ToSchema)]
pub(crate) struct Script {
    name: String,
    /// In bytes.
    size: u32,
    active: bool,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct ScriptSource {
    pub(crate) source: String,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct ActiveScript {
    /// Null leaves the account without an active script.
    name: Option<String>,
}

/// The scripts that run before and after the script of each account. Empty: none.
#[derive(Serialize, ToSchema)]
pub(crate) struct DomainScripts {
    before: String,
    after: String,
}

async fn change(admin: &ConsoleClient, address: String, change: Change) -> Done {
    let request = ChangeAccountScriptsRequest {
        address,
        changes: vec![change.into()],
        if_version: None,
    };
    admin.change_account_scripts(request).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// List an account's Sieve scripts.
#[utoipa::path(get, path = "/api/admin/accounts/{address}/scripts",
    params(("address" = String, Path), ListQuery),
    responses((status = 200, description = "A page", body = Page<Script>)))]
pub(crate) async fn list_scripts(
    Admin(admin): Admin,
    Named(address): Named,
    Query(query): Query<ListQuery>,
) -> Reply<Page<Script>> {
    let request = ListAccountScriptsRequest { address };
    let set = admin.list_account_scripts(request).await?;
    let scripts = set.scripts.into_iter().map(|script| Script {
        name: script.name,
        size: script.size,
        active: script.id == set.active,
    });
    query.select(scripts.collect(), |it: &Script| it.name.clone())
}

/// Show a Sieve script. The audit log records it.
#[utoipa::path(get, path = "/api/admin/accounts/{address}/scripts/{name}",
    params(("address" = String, Path), ("name" = String, Path)),
    responses((status = 200, description = "The script", body = ScriptSource)))]
pub(crate) async fn get_script(
    Admin(admin): Admin,
    Named((address, name)): Named<(String, String)>,
) -> Reply<ScriptSource> {
    let script = Some(ScriptKey::named(name));
    let request = GetAccountScriptRequest { address, script };
    let found = admin.get_account_script(request).await?;
    let source = String::from_utf8_lossy(&found.source).into_owned();
    Ok(Json(ScriptSource { source }))
}

/// Check a Sieve script and store it, in place of one with the same name.
#[utoipa::path(put, path = "/api/admin/accounts/{address}/scripts/{name}",
    params(("address" = String, Path), ("name" = String, Path)), request_body = ScriptSource,
    responses((status = 204, description = "Stored")))]
pub(crate) async fn put_script(
    Admin(admin): Admin,
    Named((address, name)): Named<(String, String)>,
    LargeJson(body): LargeJson<ScriptSource>,
) -> Done {
    let put = PutScript {
        script: Some(ScriptKey::named(name)),
        source: body.source.into(),
        create_only: false,
    };
    change(&admin, address, Change::Put(put)).await
}

/// Remove a Sieve script that is not active.
#[utoipa::path(delete, path = "/api/admin/accounts/{address}/scripts/{name}",
    params(("address" = String, Path), ("name" = String, Path)),
    responses((status = 204, description = "Removed")))]
pub(crate) async fn remove_script(
    Admin(admin): Admin,
    Named((address, name)): Named<(String, String)>,
) -> Done {
    change(&admin, address, Change::Delete(ScriptKey::named(name))).await
}

/// Choose the Sieve script that filters an account's mail.
#[utoipa::path(put, path = "/api/admin/accounts/{address}/active-script",
    params(("address" = String, Path)), request_body = ActiveScript,
    responses((status = 204, description = "Set")))]
pub(crate) async fn set_active_script(
    Admin(admin): Admin,
    Named(address): Named,
    Json(body): Json<ActiveScript>,
) -> Done {
    let key = body.name.map(ScriptKey::named).unwrap_or_default();
    change(&admin, address, Change::Activate(key)).await
}

/// Show a domain's Sieve scripts.
#[utoipa::path(get, path = "/api/admin/domains/{domain}/scripts",
    params(("domain" = String, Path)),
    responses((status = 200, description = "The scripts", body = DomainScripts)))]
pub(crate) async fn get_domain_scripts(
    Admin(admin): Admin,
    Named(domain): Named,
) -> Reply<DomainScripts> {
    let request = GetDomainScriptsRequest { domain };
    let scripts = admin.get_domain_scripts(request).await?;
    Ok(Json(DomainScripts {
        before: String::from_utf8_lossy(&scripts.before).into_owned(),
        after: String::from_utf8_lossy(&scripts.after).into_owned(),
    }))
}

/// Set a domain's Sieve script for the stage `before` or `after`. An empty source removes it.
#[utoipa::path(put, path = "/api/admin/domains/{domain}/scripts/{stage}",
    params(("domain" = String, Path), ("stage" = String, Path)), request_body = ScriptSource,
    responses((status = 204, description = "Set")))]
pub(crate) async fn set_domain_script(
    Admin(admin): Admin,
    Named((domain, stage)): Named<(String, String)>,
    LargeJson(body): LargeJson<ScriptSource>,
) -> Done {
    let stage = match stage.as_str() {
        "before" => ScriptStage::Before,
        "after" => ScriptStage::After,
        _ => return Err(Problem::bad_request("The stage must be before or after.")),
    };
    let request = SetDomainScriptRequest {
        domain,
        stage: stage.into(),
        source: body.source.into(),
    };
    admin.set_domain_script(request).await?;
    Ok(StatusCode::NO_CONTENT)
}
