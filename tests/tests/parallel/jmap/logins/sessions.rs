//! The session cookie, and requests from other sites.

use anyhow::Result;
use futures::future::try_join_all;
use postino_tests::{ALICE, BOB, PASSWORD};
use serde_json::json;

use super::{JMAP, JSON, SESSION, User, login, problem};
use crate::jmap::client::{basic, http, start, text};

const SESSIONS: &str = "/api/account/sessions";

#[tokio::test]
async fn sessions_are_listed_and_ended() -> Result<()> {
    let postino = start().await?;
    let web = postino.address("web");
    for (address, password) in [(BOB, "wrong"), ("nobody@example.org", PASSWORD)] {
        let refused = login(web, address, password, "").await?;
        assert_eq!(problem(&refused), "401 invalid-credentials");
        assert_eq!(refused.header("set-cookie"), "");
    }
    let first = login(web, BOB, PASSWORD, "").await?;
    let me = json!({
        "address": BOB, "method": "session", "totp": false, "recoveryCodesLeft": 0,
        "admin": null, "mail": true, "console": true,
    });
    assert_eq!(first.json(), me);
    let cookie = first.header("set-cookie");
    assert!(cookie.ends_with("; HttpOnly; SameSite=Strict"), "{cookie}");
    assert!(cookie.contains("; Max-Age=259"), "{cookie}");
    let bob = User::of(web, &first)?;
    assert_eq!(bob.get(SESSION).await?.json(), me);
    assert_eq!(bob.get(JMAP).await?.json()["username"], BOB);

    // Logins at the same time must not overwrite each other.
    let others = try_join_all((0..4).map(|_| User::log_in(web, BOB, PASSWORD))).await?;
    let listed = bob.get(SESSIONS).await?.json()["sessions"].take();
    assert_eq!(listed.as_array().map(Vec::len), Some(5), "{listed}");
    assert_eq!(listed[0]["current"], true);
    assert_eq!(listed[1]["current"], false);
    assert_eq!(listed[0]["userAgent"], "Test <b>");
    assert_eq!(listed[0]["clientAddress"], "127.0.0.1");

    let alice = User::log_in(web, ALICE, PASSWORD).await?;
    let path = format!("{SESSIONS}/{}", text(&listed[1]["id"])?);
    assert_eq!(alice.delete(&path).await?, 404);
    assert_eq!(bob.delete(SESSIONS).await?, 204);
    for other in others {
        assert_eq!(problem(&other.get(JMAP).await?), "401 unauthenticated");
    }
    assert_eq!(bob.status(JMAP).await?, 200);
    let logout = bob.send("DELETE", SESSION, &[], "").await?;
    assert!(logout.header("set-cookie").contains("Max-Age=0;"));
    assert_eq!(bob.status(JMAP).await?, 401);
    assert_eq!(bob.delete(SESSION).await?, 204);
    assert_eq!(alice.status(JMAP).await?, 200);

    let short = json!({"address": BOB, "password": PASSWORD, "remember": false}).to_string();
    let short = http(web, "POST", SESSION, &[JSON], short.as_bytes()).await?;
    let bob = User::short(web, short).await?;
    assert_eq!(bob.status(JMAP).await?, 200);
    Ok(())
}

#[tokio::test]
async fn a_new_password_disabling_and_removal_end_logins() -> Result<()> {
    let postino = start().await?;
    let web = postino.address("web");
    let bob = User::log_in(web, BOB, PASSWORD).await?;
    let other = User::log_in(web, BOB, PASSWORD).await?;
    let (_, token) = bob.token(PASSWORD, "mail").await?;
    let new = "a much longer password";
    let change = |old: &str, new: &str| json!({"password": old, "newPassword": new});
    let wrong = bob.post("password", change("wrong", new)).await?;
    assert_eq!(problem(&wrong), "403 invalid-credentials");
    let short = bob.post("password", change(PASSWORD, "x")).await?;
    assert_eq!((short.status, other.status(JMAP).await?), (400, 200));
    let own = bob.post("password", change(PASSWORD, "Bob-2026")).await?;
    assert!(own.status == 400 && own.json().to_string().contains("account's name"));
    assert_eq!(
        bob.post("password", change(PASSWORD, new)).await?.status,
        204
    );
    for (user, expected) in [(&bob, 200), (&other, 401), (&token, 401)] {
        assert_eq!(user.status(JMAP).await?, expected);
    }
    assert_eq!(login(web, BOB, PASSWORD, "").await?.status, 401);

    postino.done(&["account", "disable", BOB]).await?;
    assert_eq!(bob.status(JMAP).await?, 401);
    assert_eq!(login(web, BOB, new, "").await?.status, 401);
    postino.done(&["account", "enable", BOB]).await?;
    assert_eq!(bob.status(JMAP).await?, 401);

    let again = User::log_in(web, BOB, new).await?;
    postino.done(&["account", "remove", BOB]).await?;
    assert_eq!(again.status(SESSION).await?, 401);
    assert!(!postino.output().contains(new));
    Ok(())
}

#[tokio::test]
async fn other_sites_cannot_use_what_the_browser_keeps() -> Result<()> {
    let postino = start().await?;
    let web = postino.address("web");
    let bob = User::log_in(web, BOB, PASSWORD).await?;
    let credentials = json!({"address": BOB, "password": PASSWORD}).to_string();
    let call = r#"{"using":["urn:ietf:params:jmap:core"],"methodCalls":[]}"#;
    let elsewhere = ("Origin", "http://other.test");
    let cross = ("Sec-Fetch-Site", "cross-site");
    for foreign in [
        cross,
        ("Sec-Fetch-Site", "same-site"),
        elsewhere,
        ("Origin", "null"),
    ] {
        for (method, path, body) in [
            ("POST", "/jmap/api", call),
            ("POST", SESSION, credentials.as_str()),
            ("DELETE", SESSION, ""),
            ("DELETE", SESSIONS, ""),
            ("GET", JMAP, ""),
        ] {
            let refused = bob.send(method, path, &[JSON, foreign], body).await?;
            assert_eq!(problem(&refused), "403 cross-site", "{path} {foreign:?}");
        }
    }
    let own = format!("http://{web}");
    for same in [("Origin", own.as_str()), ("Sec-Fetch-Site", "same-origin")] {
        let reply = bob.send("POST", "/jmap/api", &[JSON, same], call).await?;
        assert_eq!(reply.status, 200, "{}", reply.text());
    }

    // Basic from another origin counts only where CORS keeps cached credentials out.
    let client = User::with(web, basic(BOB, PASSWORD));
    for (mode, kind, expected) in [
        ("navigate", "text/plain", 403),
        ("no-cors", "text/plain", 403),
        ("cors", "text/plain;application/json", 403),
        ("cors", "application/json", 200),
    ] {
        let more = [
            cross,
            elsewhere,
            ("Sec-Fetch-Mode", mode),
            ("Content-Type", kind),
        ];
        let reply = client.send("POST", "/jmap/api", &more, call).await?;
        assert_eq!(reply.status, expected, "{mode} {kind}");
    }
    let preflight = http(web, "OPTIONS", "/jmap/api", &[elsewhere], b"").await?;
    assert_eq!(preflight.status, 204);
    assert_eq!(preflight.header("access-control-allow-origin"), "*");
    assert_eq!(preflight.header("access-control-allow-credentials"), "");
    let preflight = http(web, "OPTIONS", SESSION, &[elsewhere], b"").await?;
    assert_eq!(preflight.header("access-control-allow-origin"), "");

    let program = http(web, "GET", JMAP, &[], b"").await?;
    assert!(program.header("www-authenticate").starts_with("Basic "));
    let browser = http(web, "GET", JMAP, &[("Sec-Fetch-Site", "same-origin")], b"").await?;
    assert!(browser.header("www-authenticate").starts_with("Bearer "));

    // The demo password does not work under a public name, even from loopback.
    let public = [JSON, ("Host", "mail.example.org")];
    let refused = http(web, "POST", SESSION, &public, credentials.as_bytes()).await?;
    assert_eq!(refused.status, 401);
    assert_eq!(client.send("GET", JMAP, &public, "").await?.status, 401);
    Ok(())
}
