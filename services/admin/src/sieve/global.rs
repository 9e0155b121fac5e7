//! The scripts that `include :global` names.

use postino_client::AdminClient;
use postino_proto::admin::v1::SetGlobalScriptRequest;
pub(super) use postino_transfer::sieve::global::{list, missing};
use serde_json::json;

use super::{Command, accepted};
use crate::{AdminError, output};

pub(super) async fn source(admin: &AdminClient, name: &str) -> Result<Vec<u8>, AdminError> {
    let found = list(admin).await?.into_iter().find(|it| it.name == name);
    let missing = || AdminError::Input(format!("there is no global script {name:?}"));
    found
        .map(|script| script.source.to_vec())
        .ok_or_else(missing)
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
