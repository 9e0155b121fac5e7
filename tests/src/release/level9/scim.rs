//! A user and a group of a SCIM provider, and what the admin API shows of a login.

use std::collections::BTreeMap;

use anyhow::{Context, Result, ensure};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::accounts::REHASHED;
use super::covers;
use crate::jmap::{http, text};
use crate::release::System;

const PROVIDER: &str = "scim@office.test";

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Scim {
    /// An admin token, which does not expire.
    token: String,
    /// The resources, by a query for their external id.
    resources: BTreeMap<String, Value>,
    /// Of an account that does not log in before the check.
    last_login: Value,
}

impl Scim {
    pub(super) async fn fill(system: System<'_>) -> Result<Self> {
        system
            .run(&format!("account add {PROVIDER} --external"))
            .await?;
        system
            .run(&format!("admin grant {PROVIDER} --domain office.test"))
            .await?;
        let mut scim = Self {
            token: text(
                &system
                    .json(&format!("admin token {PROVIDER} provider"))
                    .await?["token"],
            )?,
            resources: BTreeMap::new(),
            last_login: Value::Null,
        };
        let user = json!({
            "userName": "olga@office.test", "externalId": "u-1", "title": "Clerk",
            "name": {"givenName": "Olga", "familyName": "Orr"},
            "emails": [{"type": "other", "value": "orr@office.test"}],
        });
        let user = scim
            .send(system, "POST", "/scim/v2/Users", &user.to_string())
            .await?;
        let group = json!({"displayName": "Clerks", "externalId": "g-1", "members": [{"value": user["id"]}]});
        scim.send(system, "POST", "/scim/v2/Groups", &group.to_string())
            .await?;
        for (kind, id) in [("Users", "u-1"), ("Groups", "g-1")] {
            let query = format!("/scim/v2/{kind}?filter=externalId+eq+%22{id}%22");
            let resource = scim.find(system, &query).await?;
            scim.resources.insert(query, resource);
        }
        scim.last_login = scim.last_login(system).await?;
        ensure!(!scim.last_login.is_null(), "{REHASHED} has no last login");
        Ok(scim)
    }

    pub(super) async fn check(&self, system: System<'_>) -> Result<()> {
        for (query, then) in &self.resources {
            covers(&self.find(system, query).await?, then)?;
        }
        covers(&self.last_login(system).await?, &self.last_login)
    }

    /// The resource that a query finds, without its URLs: they have the listener's port.
    async fn find(&self, system: System<'_>, query: &str) -> Result<Value> {
        let found = self.send(system, "GET", query, "").await?;
        ensure!(found["totalResults"] == 1, "{query}: {found}");
        let mut resource = found["Resources"][0].clone();
        remove_urls(&mut resource);
        Ok(resource)
    }

    async fn last_login(&self, system: System<'_>) -> Result<Value> {
        let account = self
            .send(
                system,
                "GET",
                &format!("/api/admin/accounts/{REHASHED}/details"),
                "",
            )
            .await?;
        account
            .pointer("/logins/lastLoginAt")
            .cloned()
            .with_context(|| account.to_string())
    }

    async fn send(
        &self,
        system: System<'_>,
        method: &str,
        path: &str,
        body: &str,
    ) -> Result<Value> {
        let bearer = format!("Bearer {}", self.token);
        let headers = [
            ("Authorization", bearer.as_str()),
            ("Content-Type", "application/scim+json"),
        ];
        let reply = http(
            system.address("web")?,
            method,
            path,
            &headers,
            body.as_bytes(),
        )
        .await?;
        ensure!(reply.status < 300, "{path}: {}", reply.text());
        Ok(reply.json())
    }
}

fn remove_urls(value: &mut Value) {
    match value {
        Value::Object(members) => {
            members.retain(|key, _| key != "location" && key != "$ref");
            members.values_mut().for_each(remove_urls);
        }
        Value::Array(items) => items.iter_mut().for_each(remove_urls),
        _ => {}
    }
}
