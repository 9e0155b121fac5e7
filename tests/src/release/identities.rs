//! Carol's JMAP identities: her own with a signature, that of an alias, and one that she added.

use anyhow::{Context, Result, ensure};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{CAROL, System};
use crate::jmap::{Jmap, text};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Identities {
    /// As `Identity/get` lists them.
    list: Vec<Value>,
}

/// The address of the identity that Carol adds.
pub(super) const ADDED: &str = "carol+news@kept.test";

impl Identities {
    pub(super) async fn fill(system: System<'_>) -> Result<Self> {
        let jmap = system.jmap().await?;
        let own = id_of(&jmap, CAROL).await?;
        let set = json!({
            "create": {"new": {"email": ADDED, "name": "News", "replyTo": [{"email": CAROL}]}},
            "update": {&own: {"name": "Carol", "textSignature": "-- \nCarol", "htmlSignature": "<b>Carol</b>"}},
        });
        let set = jmap.call("Identity/set", set).await?;
        let list = list(&jmap).await?;
        ensure!(
            list.len() == 3 && set["updated"].get(&own).is_some(),
            "{set}"
        );
        Ok(Self { list })
    }

    pub(super) async fn check(&self, system: System<'_>) -> Result<()> {
        let now = list(&system.jmap().await?).await?;
        assert_eq!(now.len(), self.list.len());
        for (now, then) in now.iter().zip(&self.list) {
            // A later build may have more properties.
            for (property, value) in then.as_object().context("an identity")? {
                assert_eq!(now.get(property), Some(value), "{property} of {then}");
            }
        }
        Ok(())
    }
}

async fn list(jmap: &Jmap) -> Result<Vec<Value>> {
    let mut found = jmap.call("Identity/get", json!({})).await?;
    Ok(serde_json::from_value(found["list"].take())?)
}

/// The id of the identity with this address.
pub(super) async fn id_of(jmap: &Jmap, address: &str) -> Result<String> {
    let list = list(jmap).await?;
    let found = list.iter().find(|identity| identity["email"] == address);
    text(&found.with_context(|| format!("no identity for {address}"))?["id"])
}
