//! The Sieve scripts that `include :global` names.

use axum::http::StatusCode;
use postino_client::ConsoleClient;
use postino_proto::admin::v1::SetGlobalScriptRequest;
use postino_proto::console::v1::Empty;
use postino_web_login::{Json, Problem};
use serde::Serialize;
use utoipa::ToSchema;

use crate::extract::{Admin, LargeJson, Named, Query};
use crate::page::{Done, ListQuery, Page, Reply};
use crate::scripts::ScriptSource;

#[derive(Serialize, ToSchema)]
pub(crate) struct GlobalScript {
    name: String,
    /// In bytes.
    size: usize,
}

async fn find(admin: &ConsoleClient, name: &str) -> Result<ScriptSource, Problem> {
    let scripts = admin.get_global_scripts(Empty {}).await?.scripts;
    let script = scripts.iter().find(|script| script.name == name);
    let script = script.ok_or_else(|| Problem::not_found("There is no such global script."))?;
    let source = String::from_utf8_lossy(&script.source).into_owned();
    Ok(ScriptSource { source })
}

/// An empty source removes the script.
async fn set(admin: &ConsoleClient, name: String, source: String) -> Done {
    let source = source.into();
    let request = SetGlobalScriptRequest { name, source };
    admin.set_global_script(request).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// List the global Sieve scripts.
#[utoipa::path(get, path = "/api/admin/scripts", params(ListQuery),
    responses((status = 200, description = "A page", body = Page<GlobalScript>)))]
pub(crate) async fn list_global_scripts(
    Admin(admin): Admin,
    Query(query): Query<ListQuery>,
) -> Reply<Page<GlobalScript>> {
    let scripts = admin.get_global_scripts(Empty {}).await?.scripts;
    let scripts = scripts.into_iter().map(|script| GlobalScript {
        name: script.name,
        size: script.source.len(),
    });
    query.select(scripts.collect(), |it: &GlobalScript| it.name.clone())
}

/// Show a global Sieve script.
#[utoipa::path(get, path = "/api/admin/scripts/{name}", params(("name" = String, Path)),
    responses((status = 200, description = "The script", body = ScriptSource)))]
pub(crate) async fn get_global_script(
    Admin(admin): Admin,
    Named(name): Named,
) -> Reply<ScriptSource> {
    find(&admin, &name).await.map(Json)
}

/// Check a global Sieve script and store it, in place of one with the same name.
#[utoipa::path(put, path = "/api/admin/scripts/{name}", params(("name" = String, Path)),
    request_body = ScriptSource, responses((status = 204, description = "Stored")))]
pub(crate) async fn put_global_script(
    Admin(admin): Admin,
    Named(name): Named,
    LargeJson(body): LargeJson<ScriptSource>,
) -> Done {
    if body.source.is_empty() {
        let why = "The script is empty. Use DELETE to remove it.";
        return Err(Problem::bad_request(why));
    }
    set(&admin, name, body.source).await
}

/// Remove a global Sieve script.
#[utoipa::path(delete, path = "/api/admin/scripts/{name}", params(("name" = String, Path)),
    responses((status = 204, description = "Removed")))]
pub(crate) async fn remove_global_script(Admin(admin): Admin, Named(name): Named) -> Done {
    find(&admin, &name).await?;
    set(&admin, name, String::new()).await
}
