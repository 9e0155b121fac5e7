//! `postino account secure`, and the audit records of what a thief changes.

use anyhow::{Context, Result};
use postino_tests::imap::Imap;
use postino_tests::jmap::{Jmap, basic, http, text};
use postino_tests::next_hop::Mode;
use postino_tests::wait::{seconds, until};
use postino_tests::{BOB, smtp, totp};
use serde_json::{Value, json};

use super::{Office, SECRET};

const EVE: &str = "eve@example.org";
const SECURE: &str = "account secure eve@example.org";

/// One field of each of the entries that have it.
fn column(entries: &Value, field: &str) -> Vec<String> {
    let entries = entries.as_array().into_iter().flatten();
    entries.filter_map(|it| text(&it[field]).ok()).collect()
}

async fn submit(office: &Office, password: &str, to: &[&str]) -> Result<String> {
    let message = format!("From: {EVE}\r\nSubject: Invoice\r\n\r\nText\r\n");
    let server = office.site.cluster.address("ingress-1", "submission")?;
    smtp::submit(server, EVE, password, to, message.as_bytes()).await
}

/// The thief logs in to web mail and turns TOTP on. Returns the session's cookie.
async fn lock_out(office: &Office) -> Result<String> {
    let post = async |path: &str, cookie: &str, body: Value| {
        let headers = [("Content-Type", "application/json"), ("Cookie", cookie)];
        let body = body.to_string();
        http(office.site.web, "POST", path, &headers, body.as_bytes()).await
    };
    let login = post(
        "/api/session",
        "",
        json!({"address": EVE, "password": SECRET}),
    )
    .await?;
    let cookie = login.header("set-cookie").split(';').next();
    let cookie = cookie.context("a cookie")?.to_owned();
    let begun = post("/api/account/totp", &cookie, json!({"password": SECRET})).await?;
    let code = totp::code(&text(&begun.json()["secret"])?, 0)?;
    let confirmed = post("/api/account/totp/confirm", &cookie, json!({"code": code})).await?;
    assert_eq!(confirmed.status, 200, "{}", confirmed.text());
    Ok(cookie)
}

/// The thief redirects, replies, shares and sends.
async fn abuse(office: &Office) -> Result<()> {
    let script = r#"require "copy"; redirect :copy "other@far.test";"#;
    office.activate(EVE, script).await?;
    let (mut imap, jmap) = (office.imap(EVE).await?, office.jmap(EVE).await?);
    imap.ok(&format!("SETACL INBOX {BOB} lr")).await?;
    let found = jmap.call("Principal/query", json!({"filter": {"email": BOB}}));
    let bob = text(&found.await?["ids"][0])?;
    let book = json!({"name": "Clients", "shareWith": {bob: {"mayRead": true}}});
    let made = jmap
        .call("AddressBook/set", json!({"create": {"b": book}}))
        .await?;
    assert!(made["created"]["b"].is_object(), "{made}");
    office.far.set(Mode::Defer);
    office.send(EVE).await?;
    let is_delivered = async || office.messages(EVE).await.ok().filter(|it| *it == 1);
    until("the delivery", seconds(30), is_delivered).await?;
    let away = json!({"update": {"singleton": {"isEnabled": true, "textBody": "Pay here"}}});
    jmap.call("VacationResponse/set", away).await?;
    office.schedule(EVE, EVE, 3600).await?;
    let id = text(&jmap.call("Identity/get", json!({})).await?["list"][0]["id"])?;
    let patch = json!({
        "replyTo": [{"email": "reply@far.test"}],
        "bcc": [{"email": "blind@far.test"}],
        "textSignature": "Our bank has changed",
    });
    jmap.call("Identity/set", json!({"update": {id: patch}}))
        .await?;
    submit(office, SECRET, &["a@far.test", "b@far.test"]).await?;
    let refusal = submit(office, SECRET, &["c@far.test"]).await.err();
    assert!(format!("{refusal:?}").contains("450"), "{refusal:?}");
    Ok(())
}

/// A domain administrator sees the user's changes. An operator's are not recorded as the user's.
async fn check_audit(office: &Office) -> Result<()> {
    let wanted = [
        r#"ChangeScripts store "main" other@far.test"#,
        r#"ChangeScripts activate "main" other@far.test"#,
        "ChangeScripts set the vacation reply ",
        r#"SetRights rights on mailbox "INBOX": lr bob@example.org"#,
        "SetRights rights on calendar or address book",
        "SetIdentity set Reply-To, set Bcc, set the signature reply@far.test blind@far.test",
    ];
    let mut lines = Vec::new();
    let recorded = until("the audit records", seconds(30), async || {
        let log = office.api("GET", "/audit?q=User/&limit=200", &Value::Null);
        lines.clear();
        for record in log.await.ok()?["items"].as_array()? {
            if let [address, _, change, targets] = &column(&record["arguments"], "value")[..]
                && address == EVE
            {
                lines.push(format!("{} {change} {targets}", record["action"].as_str()?));
            }
        }
        let has = |part: &&str| lines.iter().any(|line| line.contains(*part));
        wanted.iter().all(has).then_some(())
    });
    let recorded = recorded.await;
    recorded.with_context(|| format!("{lines:#?}"))?;
    assert_eq!(lines.len(), wanted.len(), "{lines:#?}");
    Ok(())
}

pub(super) async fn is_secured(office: &Office) -> Result<()> {
    office.add(EVE).await?;
    abuse(office).await?;
    office
        .done(&format!("share add {EVE} {BOB} --send-as"))
        .await?;
    office
        .done(&format!("account forward set {EVE} copy@far.test"))
        .await?;
    let made = office
        .json(&format!("account app-password add {EVE} thief"))
        .await?;
    let (app_password, cookie) = (text(&made["password"])?, lock_out(office).await?);
    let mut imap = Imap::login(office.site.cluster.imap()?, EVE, &app_password).await?;
    let shares = office.json(&format!("share list {EVE}")).await?;
    assert_eq!(column(&shares, "grantee").len(), 3, "{shares}");

    let plan = office.json(&format!("{SECURE} --dry-run")).await?;
    assert_eq!(office.json(&format!("share list {EVE}")).await?, shares);
    imap.ok("NOOP").await?;
    let report = office.json(SECURE).await?;
    let kinds = "login login login login queue queue forwarding script vacation share share share limit \
         identity identity";
    for it in [&plan, &report] {
        assert_eq!(column(&it["steps"], "kind").join(" "), kinds, "{it}");
        let printed = it.to_string();
        for part in [
            "reply@far.test from the Reply-To",
            "blind@far.test from the Bcc",
            "signatures stay",
        ] {
            assert!(printed.contains(part), "{printed}");
        }
    }
    assert!(imap.ok(&format!("SETACL Sent {BOB} lr")).await.is_err());
    let headers = [("Cookie", cookie.as_str())];
    let session = http(office.site.web, "GET", "/api/session", &headers, b"").await?;
    assert_eq!(session.status, 401);
    assert_eq!(office.json(&format!("share list {EVE}")).await?, json!([]));
    let shown = office.done(&format!("account forward show {EVE}")).await?;
    assert_eq!(shown.trim(), format!("{EVE} does not forward"));
    let queue = office.json("queue list").await?;
    let ids = column(&queue, "queue_id");
    assert_eq!(ids.len(), 3, "{queue}");
    for id in &ids {
        let shown = office.json(&format!("queue show {id}")).await?;
        let mut states = shown["recipients"].as_array().context("recipients")?.iter();
        assert!(states.all(|it| it["status"] == "held"), "{shown}");
    }
    check_audit(office).await?;

    // A second run, as after a failure, still lists what the first one has removed.
    let again = office
        .api("POST", &format!("/accounts/{EVE}/secure"), &json!({}))
        .await?;
    assert_eq!(again["steps"], report["steps"]);

    let (sent, commands) = (office.far.accepted(), column(&report["steps"], "restore"));
    office.far.set(Mode::Accept);
    for command in commands.iter().filter(|it| !it.contains("account passwd")) {
        office.done(command.trim_start_matches("postino ")).await?;
    }
    assert_eq!(office.json(&format!("share list {EVE}")).await?, shares);
    let shown = office.done(&format!("account forward show {EVE}")).await?;
    for part in ["copy@far.test", "other@far.test", "vacation"] {
        assert!(shown.contains(part), "{shown}");
    }
    office.far.until_accepted(sent + 2).await?;
    for stolen in [SECRET, app_password.as_str()] {
        assert!(
            Imap::login(office.site.cluster.imap()?, EVE, stolen)
                .await
                .is_err()
        );
    }
    // The new password needs no second factor, and has the whole recipient limit.
    let password = "walnut prism lagoon";
    let body = json!({"password": password});
    office
        .api("PUT", &format!("/accounts/{EVE}/password"), &body)
        .await?;
    submit(
        office,
        password,
        &["a@far.test", "b@far.test", "c@far.test"],
    )
    .await?;

    let jmap = Jmap::connect(office.site.web, basic(EVE, password)).await?;
    let identity = jmap.call("Identity/get", json!({})).await?["list"][0].take();
    assert_eq!(
        json!([
            identity["replyTo"],
            identity["bcc"],
            identity["textSignature"]
        ]),
        json!([null, null, "Our bank has changed"])
    );

    // No command names an address that the account has left.
    office.done(SECURE).await?;
    office
        .done(&format!("account rename {EVE} eva@example.org"))
        .await?;
    let renamed = office
        .done("account secure eva@example.org --dry-run")
        .await?;
    assert!(
        renamed.contains("other@far.test") && !renamed.contains(EVE),
        "{renamed}"
    );
    Ok(())
}
