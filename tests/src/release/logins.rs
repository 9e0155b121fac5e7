//! Tokens and TOTP of one account. The tokens do not expire. Sessions do, so no check uses one from an archive.

use std::net::SocketAddr;

use anyhow::{Context, Result, ensure};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::System;
use crate::imap::Imap;
use crate::jmap::{Jmap, Reply, http, text};
use crate::{PASSWORD, totp};

/// An account of its own, since TOTP stops the password from working for IMAP.
const DAVE: &str = "dave@kept.test";
const JSON: (&str, &str) = ("Content-Type", "application/json");

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Logins {
    mail_token: String,
    /// Its account administers kept.test only.
    admin_token: String,
    totp_secret: String,
    recovery_code: String,
    used_recovery_code: String,
}

impl Logins {
    pub(super) async fn fill(system: System<'_>) -> Result<Self> {
        let web = system.address("web")?;
        system.add_account(DAVE).await?;
        system
            .admin(&["admin", "grant", DAVE, "--domain", "kept.test"])
            .await?;
        let admin_token = system.admin(&["admin", "token", DAVE, "kept"]).await?;

        let session = log_in(web, "").await?;
        let cookie = session.header("set-cookie").split(';').next();
        let headers = [JSON, ("Cookie", cookie.context("a cookie")?)];
        let post = async |path: &str, body: Value| -> Result<Value> {
            let path = format!("/api/account/{path}");
            let reply = http(web, "POST", &path, &headers, body.to_string().as_bytes()).await?;
            ensure!(reply.status < 300, "{path}: {}", reply.text());
            Ok(reply.json())
        };
        let token = json!({"password": PASSWORD, "name": "script", "scope": "mail"});
        let mail_token = text(&post("tokens", token).await?["token"])?;
        let totp_secret = text(&post("totp", json!({"password": PASSWORD})).await?["secret"])?;
        let confirmed = post(
            "totp/confirm",
            json!({"code": totp::code(&totp_secret, 0)?}),
        )
        .await?;
        let used_recovery_code = text(&confirmed["recoveryCodes"][0])?;
        assert_eq!(log_in(web, &used_recovery_code).await?.status, 200);
        Ok(Self {
            mail_token,
            admin_token: admin_token.trim().to_owned(),
            totp_secret,
            recovery_code: text(&confirmed["recoveryCodes"][1])?,
            used_recovery_code,
        })
    }

    pub(super) async fn check(&self, system: System<'_>) -> Result<()> {
        let web = system.address("web")?;
        let jmap = Jmap::connect(web, format!("Bearer {}", self.mail_token)).await?;
        assert_eq!(jmap.session["username"], DAVE);
        assert_eq!(jmap.get("/api/admin/domains").await?.status, 403);

        let bearer = format!("Bearer {}", self.admin_token);
        let headers = [("Authorization", bearer.as_str())];
        let domains = http(web, "GET", "/api/admin/domains", &headers, b"").await?;
        let (status, domains) = (domains.status, domains.text());
        let is_scoped = domains.contains("kept.test") && !domains.contains(crate::DOMAIN);
        ensure!(status == 200 && is_scoped, "{status} {domains}");

        let imap = Imap::login(system.address("imap")?, DAVE, PASSWORD).await;
        ensure!(imap.is_err(), "IMAP accepts the password without a code");
        // The next step's code: the current one may have confirmed the secret a moment ago.
        let code = totp::code(&self.totp_secret, 1)?;
        for (code, status, problem) in [
            ("", 401, json!("urn:postino:problem:code-required")),
            (&code, 200, Value::Null),
            (
                &self.used_recovery_code,
                401,
                json!("urn:postino:problem:invalid-code"),
            ),
            (&self.recovery_code, 200, Value::Null),
        ] {
            let reply = log_in(web, code).await?;
            assert_eq!(
                (reply.status, &reply.json()["type"]),
                (status, &problem),
                "code {code:?}"
            );
        }
        Ok(())
    }
}

async fn log_in(web: SocketAddr, code: &str) -> Result<Reply> {
    let body = json!({"address": DAVE, "password": PASSWORD, "code": code}).to_string();
    http(web, "POST", "/api/session", &[JSON], body.as_bytes()).await
}
