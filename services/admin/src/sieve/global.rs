//! The scripts that `include :global` names.

use postino_client::AdminClient;
use postino_proto::admin::v1::{GetGlobalScriptsRequest, GlobalScript, SetGlobalScriptRequest};
use postino_sieve::Location;
use serde_json::json;

use super::{Command, accepted, files};
use crate::{AdminError, output};

/// All of them. A store of the previous release has none.
pub(super) async fn list(admin: &AdminClient) -> Result<Vec<GlobalScript>, AdminError> {
    match admin.get_global_scripts(GetGlobalScriptsRequest {}).await {
        Err(error) if error.is_unknown_method() => Ok(Vec::new()),
        found => Ok(found?.scripts),
    }
}

pub(super) async fn source(admin: &AdminClient, name: &str) -> Result<Vec<u8>, AdminError> {
    let found = list(admin).await?.into_iter().find(|it| it.name == name);
    let missing = || AdminError::Input(format!("there is no global script {name:?}"));
    found
        .map(|script| script.source.to_vec())
        .ok_or_else(missing)
}

/// A warning if the script includes global scripts that do not exist.
pub(super) async fn missing(
    admin: &AdminClient,
    source: &[u8],
) -> Result<Option<String>, AdminError> {
    let Ok(script) = files::compile("", source) else {
        return Ok(None);
    };
    let includes = script.needs().includes.iter();
    let mut wanted: Vec<_> = includes
        .filter(|it| it.location == Location::Global)
        .collect();
    if !wanted.is_empty() {
        let stored = list(admin).await?;
        wanted.retain(|include| stored.iter().all(|it| it.name != include.name));
    }
    let names: Vec<String> = wanted.iter().map(|it| format!("{:?}", it.name)).collect();
    Ok((!names.is_empty()).then(|| {
        format!(
            "there is no global script {}; an include of it that is not :optional fails and keeps \
             the message, until you run postino sieve put --global NAME FILE",
            names.join(" or ")
        )
    }))
}

impl Command {
    /// An empty source removes the script.
    pub(super) async fn set_global(&self, name: String, source: Vec<u8>) -> Result<(), AdminError> {
        let size = source.len();
        if size == 0 {
            self::source(&self.admin, &name).await?;
        }
        let request = SetGlobalScriptRequest {
            name: name.clone(),
            source: source.into(),
        };
        accepted(&name, self.admin.set_global_script(request).await?.refusal)?;
        let done = if size == 0 { "removed" } else { "stored" };
        output::done(
            self.json,
            &format!("{done} the global script {name:?}"),
            &json!({ "name": name, "size": size }),
        );
        Ok(())
    }
}
