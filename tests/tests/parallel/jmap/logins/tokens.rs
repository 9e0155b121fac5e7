//! What each credential opens: app passwords, API tokens and administrators' grants.

use anyhow::Result;
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, BOB, DOMAIN, PASSWORD};
use serde_json::{Value, json};

use super::{JMAP, SESSION, User, login, problem};
use crate::jmap::client::{basic, start, text};

const TOKENS: &str = "/api/account/tokens";
const DOMAINS: &str = "/api/admin/domains";

#[tokio::test]
async fn each_credential_opens_only_its_own_routes() -> Result<()> {
    let postino = start().await?;
    let web = postino.address("web");
    let alice = User::log_in(web, ALICE, PASSWORD).await?;
    let (mail_id, mail) = alice.token(PASSWORD, "mail").await?;
    let (_, admin) = alice.token(PASSWORD, "admin").await?;
    let new = json!({"password": PASSWORD, "name": "my phone/1"});
    let secret = text(&alice.post("app-passwords", new).await?.json()["appPassword"])?;
    let phone = User::with(web, basic(ALICE, &secret));
    let password = User::with(web, basic(ALICE, PASSWORD));
    let unknown = User::bearer(web, &format!("postino_1_{}", "0".repeat(64)));
    for (name, user, expected) in [
        ("session", &alice, [200, 200, 200]),
        ("mail token", &mail, [200, 403, 403]),
        ("admin token", &admin, [403, 403, 200]),
        ("app password", &phone, [200, 403, 403]),
        ("password", &password, [200, 403, 403]),
        ("unknown token", &unknown, [401, 401, 401]),
    ] {
        for (path, expected) in [JMAP, TOKENS, DOMAINS].into_iter().zip(expected) {
            assert_eq!(user.status(path).await?, expected, "{name} at {path}");
        }
    }
    assert_eq!(login(web, ALICE, &secret, "").await?.status, 401);
    for (event, protocol) in [
        ("accepted", "web"),
        ("accepted", "jmap"),
        ("accepted", "api"),
        ("refused", "web"),
    ] {
        let (start, end) = (
            format!("log-in {event}"),
            format!("protocol={protocol:?} user={ALICE:?}"),
        );
        let log = postino.output();
        let has_line = log
            .lines()
            .any(|it| it.contains(&start) && it.ends_with(&end));
        assert!(has_line, "{start} {end}: {log}");
    }
    assert_eq!(mail.get(SESSION).await?.json()["admin"], Value::Null);

    let new = |password: &str, days: u32| json!({"password": password, "name": "n", "scope": "mail", "expiresInDays": days});
    let wrong = alice.post("tokens", new("wrong", 1)).await?;
    assert_eq!(problem(&wrong), "403 invalid-credentials");
    assert_eq!(alice.post("tokens", new(PASSWORD, 0)).await?.status, 400);
    assert_eq!(alice.post("tokens", new(PASSWORD, 2)).await?.status, 201);
    let listed = alice.get(TOKENS).await?;
    assert!(!listed.text().contains("postino_"));
    let listed = listed.json()["tokens"].take();
    assert_eq!(listed[1]["scope"], "admin");
    assert_eq!(listed[1]["expiresAt"], Value::Null);
    let expected = listed[2]["createdAt"]
        .as_u64()
        .map(|ms| ms + 2 * 86_400_000);
    assert_eq!(listed[2]["expiresAt"], json!(expected));

    let known = alice.get("/api/account/app-passwords").await?.json();
    assert_eq!(known["appPasswords"][0]["name"], "my phone/1");
    let token = format!("{TOKENS}/{mail_id}");
    let app_password = "/api/account/app-passwords/my%20phone%2F1";
    let ended = tokio::try_join!(alice.delete(&token), alice.delete(app_password))?;
    assert_eq!(ended, (204, 204));
    assert_eq!(
        (mail.status(JMAP).await?, phone.status(JMAP).await?),
        (401, 401)
    );
    Ok(())
}

#[tokio::test]
async fn operators_grant_and_revoke_administration() -> Result<()> {
    let postino = start().await?;
    let web = postino.address("web");
    let banner = format!("http://{web}/admin  (log in as {ALICE})");
    let printed = async || postino.output().contains(&banner).then_some(());
    until("the console's URL", seconds(10), printed).await?;
    let bob = User::log_in(web, BOB, PASSWORD).await?;
    let new = json!({"password": PASSWORD, "name": "n", "scope": "admin"});
    assert_eq!(bob.post("tokens", new).await?.status, 403);
    assert_eq!(bob.status(DOMAINS).await?, 403);
    for (command, code) in [
        (&["admin", "token", BOB, "ci"][..], 1),
        (&["admin", "revoke", BOB][..], 1),
        (&["admin", "grant", BOB, "--domain", "other.test"][..], 1),
        (&["admin", "grant", BOB][..], 2),
    ] {
        assert_eq!(postino.command(command).await?.code, code, "{command:?}");
    }

    let grant = ["admin", "grant", BOB, "--domain", "Example.ORG"];
    postino.done(&grant).await?;
    let scope = json!({"global": false, "domains": [DOMAIN]});
    assert_eq!(bob.get(SESSION).await?.json()["admin"], scope);
    let listed: Value = serde_json::from_str(&postino.done(&["admin", "list", "--json"]).await?)?;
    let expected = json!([
        {"address": ALICE, "scope": "global", "domains": [], "role": "full"},
        {"address": BOB, "scope": "domains", "domains": [DOMAIN], "role": "full"},
    ]);
    assert_eq!(listed, expected);
    let token = postino.done(&["admin", "token", BOB, "ci"]).await?;
    let script = User::bearer(web, &token);
    assert_eq!(script.status(DOMAINS).await?, 200);
    let brief = ["admin", "token", BOB, "brief", "--expires-in", "1ms"];
    let brief = User::bearer(web, &postino.done(&brief).await?);
    let expired = async || (brief.status(SESSION).await.ok()? == 401).then_some(());
    until("the token expires", seconds(10), expired).await?;

    postino.done(&["admin", "revoke", BOB]).await?;
    assert_eq!(bob.status(DOMAINS).await?, 403);
    postino.done(&grant).await?;
    assert_eq!(script.status(DOMAINS).await?, 401);
    let audit = postino.done(&["audit", "list", "--json"]).await?;
    for method in [
        "GrantAdministrator",
        "RevokeAdministrator",
        "CreateAdminToken",
    ] {
        assert!(audit.contains(method), "{audit}");
    }
    assert!(!audit.contains(token.trim()) && !postino.output().contains(token.trim()));
    Ok(())
}
