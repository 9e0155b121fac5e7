//! Where scripts put messages, on each path of local delivery.

use anyhow::{Context, Result};
use postino_proto::admin::v1::{ScriptStage, SetDomainScriptRequest};
use postino_tests::imap::Imap;
use postino_tests::otlp::Receiver;
use postino_tests::smtp::{self, Smtp};
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, BOB, PASSWORD, Postino};
use serde_json::Value;

use crate::sieve::server::{SENDER, Server, message, put};

const TEXT: &str = "\r\nText\r\n";
const RULES: &str = r#"require ["fileinto", "mailbox", "imap4flags", "body", "envelope", "subaddress",
  "variables", "include", "special-use"];
# rule:[Bills]
if header :is "Subject" "bill" { fileinto :create :flags "\\Seen paid" "Money/Bills"; keep; }
elsif header :is "Subject" "drop" { discard; }
elsif header :is "Subject" "lost" { fileinto "Nowhere"; }
elsif header :is "Subject" "fail" { fileinto "Trash"; include "missing"; }
elsif envelope :detail :matches "to" "?*" { fileinto :create "${0}"; }
else { include "bodies"; }
"#;
const BODIES: &str = r#"require ["fileinto", "body", "special-use"];
if body :contains "needle" { fileinto :specialuse "\\Trash" "Other"; }
"#;

#[tokio::test]
async fn rules_choose_mailboxes_and_failures_keep_the_message() -> Result<()> {
    let collector = Receiver::start().await?;
    let builder = Postino::builder()
        .environment("OTEL_EXPORTER_OTLP_ENDPOINT", &collector.endpoint())
        .set("telemetry.sampling", "1.0")
        .set("telemetry.export_interval", "50ms");
    let server = Server::start(builder).await?;
    server.change(BOB, vec![put("bodies", BODIES)]).await?;
    server.activate(BOB, RULES).await?;
    for (subject, traced) in [
        ("bill", r#"by script "main" line 4 rule "Bills""#),
        ("drop", r#"discard by script "main" line 5"#),
        ("lost", "no such mailbox"),
        ("fail", r#"error in script "main" line 7"#),
    ] {
        let id = server.send(&[BOB], subject, TEXT).await?;
        server.assert_traced(&id, traced).await?;
        server
            .assert_traced(&id, "delivered to all recipients at once")
            .await?;
    }
    server
        .send(&["bob+shop@example.org"], "detail", TEXT)
        .await?;
    let large = format!(
        "\r\n{}",
        "hay hay hay hay hay hay hay hay\r\n".repeat(10_000)
    );
    server.send(&[BOB], "hay", &large).await?;
    server
        .send(&[BOB], "large", &format!("{large}needle\r\n"))
        .await?;
    assert_eq!(
        server.subjects(BOB, "INBOX").await?,
        ["bill", "lost", "fail", "hay"]
    );
    assert_eq!(server.subjects(BOB, "shop").await?, ["detail"]);
    assert_eq!(server.subjects(BOB, "Trash").await?, ["large"]);
    let mut imap = Imap::login(server.postino.imap(), BOB, PASSWORD).await?;
    imap.ok("SELECT Money/Bills").await?;
    let found = imap.ok("SEARCH SEEN KEYWORD paid SUBJECT bill").await?;
    assert!(found.find("SEARCH 1").is_some(), "{found:?}");

    let is_exported = async || {
        let mut runs = collector
            .spans()
            .into_iter()
            .filter(|span| span.name == "sieve.run");
        runs.find(|span| {
            span.get("sieve.actions")
                .is_some_and(|it| it.contains("\"Bills\""))
        })
    };
    until("the span names the rule", seconds(30), is_exported).await?;
    assert_eq!(collector.unlisted().len(), 0, "{:?}", collector.unlisted());
    let is_tracked = async || {
        let events = server
            .postino
            .done(&["trace", "--to", BOB, "--json"])
            .await
            .ok()?;
        (events.contains("discarded") && events.contains("Money/Bills, INBOX")).then_some(())
    };
    until("tracking has the mailboxes", seconds(30), is_tracked).await
}

#[tokio::test]
async fn scripts_and_records_move_with_the_account_and_run_for_the_queue() -> Result<()> {
    let server = Server::start(Postino::builder().set("store.shards", 2)).await?;
    let script = r#"require ["duplicate", "fileinto", "mailbox"];
        if duplicate :header "Subject" { fileinto "Trash"; } else { fileinto :create "New"; }"#;
    server.activate(BOB, script).await?;
    let sends = (0..6).map(|_| server.send(&[BOB], "same", TEXT));
    futures::future::try_join_all(sends).await?;
    assert_eq!(server.subjects(BOB, "New").await?, ["same"]);

    let accounts = server.postino.done(&["account", "list", "--json"]).await?;
    let accounts: Vec<Value> = serde_json::from_str(&accounts)?;
    let bob = accounts
        .iter()
        .find(|row| row["address"] == BOB)
        .context("Bob")?;
    let to = if bob["shard"] == 1 { "2" } else { "1" };
    server
        .postino
        .done(&["account", "move", BOB, "--to", to, "--wait"])
        .await?;
    server.send(&[ALICE, BOB], "same", TEXT).await?;
    // The queue delivers to a recipient that wants a success DSN, and a DSN is filtered too.
    let mut client = Smtp::greet(server.postino.address("submission")).await?;
    client.authenticate(BOB, PASSWORD).await?;
    client.expect(&format!("MAIL FROM:<{BOB}>"), 250).await?;
    client
        .expect(&format!("RCPT TO:<{BOB}> NOTIFY=SUCCESS"), 250)
        .await?;
    client.expect("DATA", 354).await?;
    let own = format!("From: {BOB}\r\nSubject: queued\r\n{TEXT}");
    assert_eq!(client.data(own.as_bytes()).await?.code, 250);
    let new = server.subjects(BOB, "New").await?;
    assert_eq!((new.len(), new[1].as_str()), (3, "queued"), "{new:?}");
    assert_eq!(server.subjects(BOB, "Trash").await?, ["same"; 6]);
    assert_eq!(server.subjects(BOB, "INBOX").await?, [""; 0]);
    Ok(())
}

#[tokio::test]
async fn domain_scripts_run_around_the_users() -> Result<()> {
    let server = Server::start(Postino::builder()).await?;
    let set = async |stage: ScriptStage, source: &'static str| -> Result<_> {
        let request = SetDomainScriptRequest {
            domain: "example.org".into(),
            stage: stage.into(),
            source: source.into(),
        };
        Ok(server
            .sieve
            .clone()
            .set_domain_script(request)
            .await?
            .into_inner()
            .refusal)
    };
    let before = r#"if header :is "Subject" "virus" { discard; }"#;
    let after = r#"require "fileinto"; fileinto "Trash";"#;
    let both = tokio::try_join!(
        set(ScriptStage::Before, before),
        set(ScriptStage::After, after)
    )?;
    assert_eq!(both, (None, None));
    let refusal = set(ScriptStage::After, "keep;\n  oops;")
        .await?
        .context("a refusal")?;
    assert_eq!((refusal.line, refusal.column), (2, 3));
    server
        .activate(BOB, r#"require "fileinto"; fileinto "Junk";"#)
        .await?;
    for subject in ["virus", "news"] {
        server.send(&[ALICE, BOB], subject, TEXT).await?;
    }
    assert_eq!(server.subjects(ALICE, "Trash").await?, ["news"]);
    assert_eq!(server.subjects(BOB, "Junk").await?, ["news"]);
    assert_eq!(server.subjects(BOB, "Trash").await?, [""; 0]);

    // The domain's copy is stored although the user rejects the message.
    let copy = r#"require ["fileinto", "copy"]; fileinto :copy "INBOX.Trash";"#;
    assert_eq!(set(ScriptStage::Before, copy).await?, None);
    server
        .activate(BOB, r#"require "reject"; reject "No";"#)
        .await?;
    let text = format!("From: {ALICE}\r\nSubject: copied\r\n{TEXT}");
    let port = server.postino.address("submission");
    smtp::submit(port, ALICE, PASSWORD, &[BOB], text.as_bytes()).await?;
    let got = server.messages(ALICE, "Trash").await?;
    assert!(got.iter().any(|it| it.contains("Status: 5.7.1")), "{got:?}");
    smtp::send(server.postino.smtp(), ALICE, &[BOB], text.as_bytes()).await?;
    assert_eq!(server.subjects(BOB, "Trash").await?, ["copied"; 2]);
    assert_eq!(server.subjects(BOB, "INBOX").await?, [""; 0]);
    Ok(())
}

#[tokio::test]
async fn a_reject_is_an_smtp_reply_for_one_recipient_and_a_bounce_for_several() -> Result<()> {
    let server = Server::start(Postino::builder()).await?;
    server
        .activate(BOB, "require \"reject\"; reject \"Not\r\nhere\";")
        .await?;
    let mut client = Smtp::greet(server.postino.smtp()).await?;
    let one = message(BOB, "one", TEXT);
    let reply = client.transaction(SENDER, &[BOB], one.as_bytes()).await?;
    assert_eq!(reply.code, 550);
    assert!(
        reply
            .text()
            .ends_with("5.7.1 rejected by the recipient: Not here"),
        "{reply:?}"
    );

    let two = format!("From: {ALICE}\r\nSubject: two\r\n{TEXT}");
    let port = server.postino.address("submission");
    smtp::submit(port, ALICE, PASSWORD, &[ALICE, BOB], two.as_bytes()).await?;
    let got = server.messages(ALICE, "INBOX").await?;
    assert_eq!(got.len(), 2);
    let bounce = got
        .iter()
        .find(|it| it.contains("Status: 5.7.1"))
        .context("a bounce")?;
    assert!(
        bounce.contains("Not here") && !bounce.contains("script"),
        "{bounce}"
    );
    assert_eq!(server.subjects(BOB, "INBOX").await?, [""; 0]);
    Ok(())
}
