//! `directory.recipient_delimiters = "+-"`: delivery, Sieve and the right to send.

use anyhow::Result;
use postino_tests::imap::{Imap, inbox};
use postino_tests::smtp::{self, Smtp};
use postino_tests::wait::{seconds, until};
use postino_tests::{Cluster, PASSWORD};

use super::{activate, send, warnings};

const ANNE: &str = "anne@tags.test";
const MARIE: &str = "anne-marie@tags.test";

const SCRIPT: &str = r#"require ["envelope", "subaddress", "fileinto", "mailbox", "variables", "vacation"];
    if envelope :user :matches "to" "*" { set "user" "${1}"; }
    if envelope :localpart :matches "to" "*" { set "all" "${1}"; }
    if envelope :detail :matches "to" "*" { fileinto :create "${all} ${user} ${1}"; }
    if address :detail "to" "away" { vacation "Back on Monday"; }"#;

async fn run(cluster: &Cluster, line: &str) -> Result<String> {
    warnings(cluster, &Vec::from_iter(line.split(' '))).await
}

/// Waits until RCPT gets this reply for an outsider, and checks whether Anne may send from the address.
async fn answers(cluster: &Cluster, local: &str, code: u16, anne_may_send: bool) -> Result<()> {
    let address = format!("{local}@tags.test");
    let is_answered = async || {
        let mut client = Smtp::greet(cluster.smtp().ok()?).await.ok()?;
        client.expect("MAIL FROM:<>", 250).await.ok()?;
        let rcpt = format!("RCPT TO:<{address}>");
        client.expect(&rcpt, code).await.ok()
    };
    until(&format!("{code} for {address}"), seconds(30), is_answered).await?;
    let mut client = Smtp::greet(cluster.address("ingress-1", "submission")?).await?;
    assert_eq!(client.authenticate(ANNE, PASSWORD).await?.code, 235);
    let reply = client.command(&format!("MAIL FROM:<{address}>")).await?;
    assert_eq!(
        reply.code / 100,
        if anne_may_send { 2 } else { 5 },
        "{address}"
    );
    Ok(())
}

async fn is_filed(cluster: &Cluster, account: &str, mailbox: &str) -> Result<()> {
    let mut client = Imap::login(cluster.imap()?, account, PASSWORD).await?;
    let quoted = format!("\"{mailbox}\"");
    let has_one = async || (client.count(&quoted).await.ok()? == 1).then_some(());
    until(mailbox, seconds(30), has_one).await
}

pub(super) async fn a_hyphen_gives_nobody_anothers_mail(cluster: &Cluster) -> Result<()> {
    run(cluster, "domain add tags.test").await?;
    for account in [ANNE, MARIE] {
        let file = cluster.path().join("accounts.csv");
        std::fs::write(&file, format!("{account}:{{PLAIN}}{PASSWORD}\n"))?;
        run(cluster, &format!("account import {}", file.display())).await?;
        activate(cluster, account, SCRIPT).await?;
    }
    for line in [
        "alias add sales@tags.test anne@tags.test",
        "alias add owner@tags.test anne@tags.test",
        "alias add anne-lee@tags.test anne-marie@tags.test",
        "group add anne-team@tags.test anne-marie@tags.test",
    ] {
        run(cluster, line).await?;
    }
    for (local, account, mailbox) in [
        ("anne-shop", ANNE, "anne-shop anne shop"),
        ("anne-a-b+c", ANNE, "anne-a-b+c anne a-b+c"),
        ("sales-eu", ANNE, "sales-eu sales eu"),
        ("anne-marie-shop", MARIE, "anne-marie-shop anne-marie shop"),
        ("anne-marie+shop", MARIE, "anne-marie+shop anne-marie shop"),
        ("anne-marie", MARIE, "INBOX"),
    ] {
        send(cluster, &format!("{local}@tags.test"), 300).await?;
        is_filed(cluster, account, mailbox).await?;
    }
    // Anne answers for her subaddress, and Anne-Marie is not Anne.
    let submission = cluster.address("ingress-1", "submission")?;
    let away = "anne-away@tags.test";
    let message = format!("From: {MARIE}\r\nTo: {away}\r\nSubject: Lunch\r\n\r\nToday?\r\n");
    smtp::submit(submission, MARIE, PASSWORD, &[away], message.as_bytes()).await?;
    let messages = inbox(cluster.imap()?, MARIE, PASSWORD, 2).await?;
    assert!(String::from_utf8(messages.concat())?.contains("Back on Monday"));

    answers(cluster, "anne-shop", 250, true).await?;
    for local in ["nobody-shop", "anne-request", "owner-anne"] {
        answers(cluster, local, 550, false).await?;
    }
    run(cluster, "account disable anne-marie@tags.test").await?;
    answers(cluster, "anne-marie-shop", 250, false).await?;
    run(
        cluster,
        "account rename anne-marie@tags.test marie@tags.test",
    )
    .await?;
    answers(cluster, "anne-marie-shop", 250, false).await?;
    for line in [
        "alias remove anne-marie@tags.test",
        "alias remove anne-lee@tags.test",
        "group remove anne-team@tags.test",
        "account add anne-sophie@tags.test --shared",
        "account remove anne-sophie@tags.test",
    ] {
        run(cluster, line).await?;
    }
    for local in [
        "anne-marie",
        "anne-marie-shop",
        "anne-marie+shop",
        "anne-lee",
        "anne-team",
        "anne-sophie",
    ] {
        answers(cluster, local, 550, false).await?;
    }
    // A target would not follow its account.
    let told = run(cluster, "alias add shop@tags.test anne-shop@tags.test").await?;
    assert!(told.contains("anne-shop@tags.test"), "{told}");
    answers(cluster, "shop", 550, false).await?;
    let mut anne = Imap::login(cluster.imap()?, ANNE, PASSWORD).await?;
    assert_eq!(anne.count("INBOX").await?, 0);
    Ok(())
}
