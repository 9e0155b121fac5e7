//! `account forward` and `domain alias`.

use anyhow::Result;
use postino_tests::imap::{self, Imap};
use postino_tests::postfix::Postfix;
use postino_tests::program::run_with;
use postino_tests::smtp::Smtp;
use postino_tests::{ALICE, BOB, PASSWORD, Postino, process};
use serde_json::{Value, json};

use crate::routes::{FAR, rcpt, send, text};

async fn json(postino: &Postino, command: &[&str]) -> Result<Value> {
    let printed = postino.done(&[command, &["--json"]].concat()).await?;
    Ok(serde_json::from_str(&printed)?)
}

/// The reply code when a user names a sender.
async fn send_as(postino: &Postino, user: &str, sender: &str) -> Result<u16> {
    let mut client = Smtp::greet(postino.address("submission")).await?;
    client.authenticate(user, PASSWORD).await?;
    Ok(client.command(&format!("MAIL FROM:<{sender}>")).await?.code)
}

#[tokio::test]
async fn an_account_forwards_with_or_without_a_copy() -> Result<()> {
    let postfix = Postfix::start("remote.test").await?;
    let route = format!("remote.test={}", postfix.address());
    let postino = Postino::builder().arguments(["--route", &route]);
    let postino = postino.start().await?;
    let (set, show) = (
        ["account", "forward", "set", BOB],
        ["account", "forward", "show", BOB],
    );

    postino.done(&[&set[..], &[FAR]].concat()).await?;
    send(postino.smtp(), &[BOB]).await?;
    let forwarded = text(&postfix.wait_letters(1).await?[0]);
    assert!(forwarded.starts_with("Return-Path: <SRS0="), "{forwarded}");
    imap::inbox(postino.imap(), BOB, PASSWORD, 1).await?;

    postino
        .done(&[&set[..], &[ALICE, "--no-copy"]].concat())
        .await?;
    let expected = json!({ "address": BOB, "targets": [ALICE], "keeps_copy": false });
    assert_eq!(json(&postino, &show).await?, expected);
    send(postino.smtp(), &[BOB]).await?;
    imap::inbox(postino.imap(), ALICE, PASSWORD, 1).await?;
    let mut bob = Imap::login(postino.imap(), BOB, PASSWORD).await?;
    assert_eq!(bob.count("INBOX").await?, 1);
    assert_eq!(send_as(&postino, BOB, BOB).await?, 250);
    assert_eq!(send_as(&postino, ALICE, BOB).await?, 553);

    for refused in [BOB, "no address"] {
        let output = postino.command(&[&set[..], &[refused]].concat()).await?;
        assert_eq!(output.code, 1, "{refused}");
    }
    assert_eq!(json(&postino, &show).await?, expected);
    let audit = postino.done(&["audit", "list", "--json"]).await?;
    assert!(
        audit.contains("SetForward") && audit.contains(FAR),
        "{audit}"
    );

    // A new owner of the address does not inherit the forwarding.
    postino.done(&["account", "remove", BOB]).await?;
    let data = postino.data().to_string_lossy().into_owned();
    let add = ["account", "add", BOB, "--password-stdin", "--data", &data];
    let binary = process::binary()?.to_string_lossy().into_owned();
    run_with(&binary, &add, PASSWORD.as_bytes())
        .await?
        .success()?;
    assert_eq!(json(&postino, &show).await?["targets"], json!([]));

    postino.done(&[&set[..], &[FAR]].concat()).await?;
    postino.done(&["account", "forward", "clear", BOB]).await?;
    assert_eq!(json(&postino, &show).await?["targets"], json!([]));
    Ok(())
}

#[tokio::test]
async fn a_domain_alias_has_the_addresses_of_its_target() -> Result<()> {
    let postino = Postino::start().await?;
    postino.done(&["domain", "add", "old.test"]).await?;
    postino
        .done(&["domain", "alias", "add", "Old.test", "example.org"])
        .await?;
    postino
        .done(&["alias", "add", "sales@example.org", BOB])
        .await?;
    postino
        .done(&["alias", "add", "alice@old.test", BOB])
        .await?;
    let listed = json(&postino, &["domain", "alias", "list"]).await?;
    assert_eq!(
        listed,
        json!([{ "domain": "old.test", "target": "example.org" }])
    );

    for recipient in [
        "bob@old.test",
        "Bob+tag@old.test",
        "sales@old.test",
        "alice@old.test",
    ] {
        send(postino.smtp(), &[recipient]).await?;
    }
    imap::inbox(postino.imap(), BOB, PASSWORD, 4).await?;
    assert_eq!(rcpt(postino.smtp(), "nobody@old.test").await?, 550);
    assert_eq!(send_as(&postino, BOB, "bob@old.test").await?, 250);
    assert!(
        Imap::login(postino.imap(), "bob@old.test", PASSWORD)
            .await
            .is_err()
    );

    postino
        .done(&["alias", "add", "@example.org", ALICE])
        .await?;
    send(postino.smtp(), &["nobody@old.test"]).await?;
    imap::inbox(postino.imap(), ALICE, PASSWORD, 1).await?;

    let reverse = ["domain", "alias", "add", "example.org", "old.test"];
    assert_eq!(postino.command(&reverse).await?.code, 1);
    postino
        .done(&["domain", "alias", "remove", "old.test"])
        .await?;
    assert_eq!(rcpt(postino.smtp(), "bob@old.test").await?, 550);
    Ok(())
}
