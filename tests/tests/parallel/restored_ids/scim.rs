//! A provider that keeps the ids of its users and groups.

use std::net::SocketAddr;

use anyhow::{Result, ensure};
use postino_tests::dav::Site;
use postino_tests::jmap::{Reply, http, text};
use postino_tests::status::list;
use serde_json::{Value, json};

use super::Ids;

const KINDS: [&str; 2] = ["Users", "Groups"];

pub(super) struct Provider {
    web: SocketAddr,
    authorization: String,
}

impl Provider {
    /// Creates the provider's account, and returns its token.
    pub(super) async fn token(site: &Site) -> Result<String> {
        let address = "scim@example.org";
        site.run(&["account", "add", address, "--external"]).await?;
        site.run(&["admin", "grant", address, "--domain", "example.org"])
            .await?;
        let token = ["admin", "token", address, "provider", "--json"];
        text(&serde_json::from_str::<Value>(&site.run(&token).await?)?["token"])
    }

    pub(super) fn new(site: &Site, token: &str) -> Self {
        Self {
            web: site.web,
            authorization: format!("Bearer {token}"),
        }
    }

    async fn send(&self, method: &str, path: &str, body: &str) -> Result<Reply> {
        let headers = [
            ("Authorization", self.authorization.as_str()),
            ("Content-Type", "application/scim+json"),
        ];
        let path = format!("/scim/v2/{path}");
        http(self.web, method, &path, &headers, body.as_bytes()).await
    }

    /// Creates a user, and a group with that member.
    pub(super) async fn create(&self, name: &str) -> Result<Ids> {
        let post = async |kind, resource: Value| {
            let reply = self.send("POST", kind, &resource.to_string()).await?;
            ensure!(reply.status == 201, "{}", reply.text());
            text(&reply.json()["id"])
        };
        let user = post("Users", json!({"userName": format!("{name}@example.org")})).await?;
        let group = json!({"displayName": format!("Team {name}"), "members": [{"value": user}]});
        let group = post("Groups", group).await?;
        Ok(KINDS.into_iter().zip([user, group]).collect())
    }

    pub(super) async fn ids(&self) -> Result<Vec<String>> {
        let mut ids = Vec::new();
        for kind in KINDS {
            let found = self.send("GET", kind, "").await?.json();
            ensure!(!list(&found, "Resources").is_empty(), "{found}");
            let line =
                |it: &Value| format!("{} {} {}", it["id"], it["userName"], it["displayName"]);
            ids.extend(list(&found, "Resources").iter().map(line));
        }
        Ok(ids)
    }

    /// RFC 7643 section 3.1: an id is never reassigned.
    pub(super) async fn check_unknown(&self, ids: &Ids) -> Result<()> {
        for (kind, id) in ids {
            let reply = self.send("DELETE", &format!("{kind}/{id}"), "").await?;
            assert_eq!(reply.status, 404, "{kind}/{id}");
        }
        Ok(())
    }
}
