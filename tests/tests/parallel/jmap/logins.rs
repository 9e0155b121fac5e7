//! Sessions, tokens, TOTP and administrators, and the listeners that serve them.

mod cluster;
mod listener;
mod sessions;
mod sso;
mod tokens;
mod totp;

use std::net::SocketAddr;

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};

use crate::jmap::client::{Reply, http, text};

const SESSION: &str = "/api/session";
const JMAP: &str = "/.well-known/jmap";
const JSON: (&str, &str) = ("Content-Type", "application/json");

/// A client with one credential.
#[derive(Clone)]
struct User {
    server: SocketAddr,
    header: &'static str,
    value: String,
}

impl User {
    fn with(server: SocketAddr, authorization: String) -> Self {
        Self {
            server,
            header: "Authorization",
            value: authorization,
        }
    }

    fn bearer(server: SocketAddr, token: &str) -> Self {
        Self::with(server, format!("Bearer {}", token.trim()))
    }

    /// The session that a login has started.
    fn of(server: SocketAddr, login: &Reply) -> Result<Self> {
        ensure!(login.status == 200, "{}", login.text());
        let cookie = login.header("set-cookie").split(';').next();
        Ok(Self {
            server,
            header: "Cookie",
            value: format!("other=1; {}", cookie.context("a cookie")?),
        })
    }

    /// The session of a login with `"remember": false`, after checking its cookie and lifetime.
    async fn short(server: SocketAddr, mut login: Reply) -> Result<Self> {
        let cookie = login.header("set-cookie");
        assert!(
            cookie.ends_with("; Path=/; HttpOnly; SameSite=Strict"),
            "{cookie}"
        );
        // A single sign-on ends with a redirect.
        login.status = 200;
        let user = Self::of(server, &login)?;
        let listed = user.get("/api/account/sessions").await?.json();
        let mut sessions = listed["sessions"].as_array().into_iter().flatten();
        let own = sessions
            .find(|it| it["current"] == true)
            .context("the session")?;
        let end = own["createdAt"].as_u64().context("a time")? + 12 * 3_600_000;
        assert_eq!(own["expiresAt"], end);
        Ok(user)
    }

    async fn log_in(server: SocketAddr, address: &str, password: &str) -> Result<Self> {
        Self::of(server, &login(server, address, password, "").await?)
    }

    /// The same credential at another listener.
    fn at(&self, server: SocketAddr) -> Self {
        Self {
            server,
            ..self.clone()
        }
    }

    async fn send(
        &self,
        method: &str,
        path: &str,
        more: &[(&str, &str)],
        body: &str,
    ) -> Result<Reply> {
        let mut headers = vec![(self.header, self.value.as_str())];
        headers.extend_from_slice(more);
        http(self.server, method, path, &headers, body.as_bytes()).await
    }

    async fn get(&self, path: &str) -> Result<Reply> {
        self.send("GET", path, &[], "").await
    }

    async fn status(&self, path: &str) -> Result<u16> {
        Ok(self.get(path).await?.status)
    }

    async fn delete(&self, path: &str) -> Result<u16> {
        Ok(self.send("DELETE", path, &[], "").await?.status)
    }

    /// Posts to a path below /api/account.
    async fn post(&self, path: &str, body: Value) -> Result<Reply> {
        let path = format!("/api/account/{path}");
        self.send("POST", &path, &[JSON], &body.to_string()).await
    }

    /// Makes an API token, and returns its id and its holder.
    async fn token(&self, password: &str, scope: &str) -> Result<(String, Self)> {
        let new = json!({"password": password, "name": "script", "scope": scope});
        let made = self.post("tokens", new).await?.json();
        let token = text(&made["token"]).with_context(|| made.to_string())?;
        Ok((text(&made["id"])?, Self::bearer(self.server, &token)))
    }
}

async fn login(server: SocketAddr, address: &str, password: &str, code: &str) -> Result<Reply> {
    let body = json!({"address": address, "password": password, "code": code}).to_string();
    let headers = [JSON, ("User-Agent", "Test <b>")];
    http(server, "POST", SESSION, &headers, body.as_bytes()).await
}

/// The status and the name of a problem, as `401 code-required`.
fn problem(reply: &Reply) -> String {
    let kind = reply.json()["type"].as_str().unwrap_or_default().to_owned();
    let name = kind.trim_start_matches("urn:postino:problem:");
    format!("{} {name}", reply.status)
}
