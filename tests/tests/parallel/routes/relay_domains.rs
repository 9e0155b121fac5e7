//! A gateway and a backup MX in front of a real Postfix.

use std::net::TcpListener;

use anyhow::Result;
use postino_tests::dns::Dns;
use postino_tests::letter::{fresh_id, letter};
use postino_tests::port::Port;
use postino_tests::postfix::Postfix;
use postino_tests::smtp::Smtp;
use postino_tests::wait::{seconds, until};
use postino_tests::{BOB, Postino};
use tokio::io::AsyncWriteExt;

use crate::routes::{FAR, SENDER, rcpt, send, text};

#[tokio::test]
async fn a_gateway_verifies_recipients_and_keeps_the_sender() -> Result<()> {
    let postfix = Postfix::start("remote.test").await?;
    let other = Postfix::start("other.test").await?;
    let postino = Postino::builder()
        .arguments(["--route", &format!("remote.test={}", postfix.address())])
        .arguments(["--route", &format!("other.test={}", other.address())])
        .set("routing.relay_domains", "remote.test")
        .set("routing.verify_recipients", "required")
        .start()
        .await?;
    for refused in [
        "nobody@remote.test",
        "x%other.test@remote.test",
        "x@other.test",
    ] {
        assert_eq!(rcpt(postino.smtp(), refused).await?, 550, "{refused}");
    }
    let alias = "away@example.org";
    postino
        .done(&["alias", "add", alias, "x@other.test"])
        .await?;
    send(postino.smtp(), &[FAR, alias]).await?;
    let relayed = text(&postfix.wait_letters(1).await?[0]);
    assert!(
        relayed.starts_with(&format!("Return-Path: <{SENDER}>")),
        "{relayed}"
    );
    assert!(!relayed.contains("DKIM-Signature"), "{relayed}");
    let forwarded = text(&other.wait_letters(1).await?[0]);
    assert!(forwarded.starts_with("Return-Path: <SRS0="), "{forwarded}");

    let address = postfix.address();
    drop(postfix);
    let closed = async || tokio::net::TcpStream::connect(address).await.err();
    until("Postfix has stopped", seconds(30), closed).await?;
    for (recipient, code) in [
        (FAR, 250),
        ("nobody@remote.test", 550),
        ("new@remote.test", 451),
    ] {
        assert_eq!(rcpt(postino.smtp(), recipient).await?, code, "{recipient}");
    }
    Ok(())
}

#[tokio::test]
async fn a_backup_mx_keeps_mail_until_a_better_host_is_back() -> Result<()> {
    let port = Port::reserve()?;
    let worse = TcpListener::bind((port.private_host(), port.number()))?;
    worse.set_nonblocking(true)?;
    let dns = Dns::start(&[
        "remote.test. MX 10 primary.remote.test.",
        "remote.test. MX 20 mx.example.org.",
        "remote.test. MX 30 worse.remote.test.",
        "loop.test. MX 10 mx.example.org.",
        "primary.remote.test. A 127.0.0.1",
        "mx.example.org. A 127.0.0.2",
        &format!("worse.remote.test. A {}", port.private_host()),
    ])
    .await?;
    let postino = Postino::builder()
        .arguments(["--hostname", "mx.example.org"])
        .arguments(["--dns", &dns.address().to_string()])
        .set("routing.smtp_port", port.number())
        .set("routing.relay_domains", "remote.test,loop.test")
        .start()
        .await?;
    assert_eq!(rcpt(postino.smtp(), "x@loop.test").await?, 451);
    let id = send(postino.smtp(), &[FAR]).await?;
    let deferred = async || {
        let shown = postino.done(&["queue", "show", &id]).await.ok()?;
        shown.contains("cannot connect").then_some(())
    };
    until("the message is deferred", seconds(30), deferred).await?;

    let primary = Postfix::start_at("remote.test", port.address()).await?;
    postino.done(&["queue", "retry", &id]).await?;
    primary.wait_letters(1).await?;
    assert!(worse.accept().is_err(), "a worse host was contacted");
    Ok(())
}

#[tokio::test]
async fn a_busy_next_hop_defers_each_recipient() -> Result<()> {
    let busy = tokio::net::TcpListener::bind("127.0.0.1:0").await?;
    let postino = Postino::builder()
        .arguments(["--route", &format!("remote.test={}", busy.local_addr()?)])
        .set("routing.relay_domains", "remote.test")
        .start()
        .await?;
    tokio::spawn(async move {
        while let Ok((mut stream, _)) = busy.accept().await {
            let _ = stream
                .write_all(b"421 4.7.0 Too many connections\r\n")
                .await;
        }
    });
    // Recipients of a domain that is down would be accepted unverified.
    for recipient in ["one@remote.test", "two@remote.test"] {
        assert_eq!(rcpt(postino.smtp(), recipient).await?, 451, "{recipient}");
    }
    Ok(())
}

#[tokio::test]
async fn a_forged_sender_is_not_authenticated_and_gets_no_success_dsn() -> Result<()> {
    let postfix = Postfix::start("remote.test").await?;
    let dns = Dns::start(&[
        r#"hosted.test. TXT "v=spf1 ~all""#,
        r#"_dmarc.hosted.test. TXT "v=DMARC1; p=none""#,
        r#"remote.test. TXT "v=spf1 ~all""#,
        r#"_dmarc.remote.test. TXT "v=DMARC1; p=none""#,
    ])
    .await?;
    let postino = Postino::builder()
        .arguments(["--dns", &dns.address().to_string()])
        .arguments(["--route", &format!("remote.test={}", postfix.address())])
        .set("routing.relay_domains", "remote.test")
        .set("ingress.authentication.dmarc", "enforce")
        .set("ingress.authentication.exempt", "192.0.2.0/24")
        .start()
        .await?;
    postino.done(&["domain", "add", "hosted.test"]).await?;
    let hosted = "ann@hosted.test";
    let mut client = Smtp::greet(postino.smtp()).await?;
    let forged = letter(&fresh_id(), hosted, FAR, 500);
    let reply = client.transaction(hosted, &[FAR], &forged).await?;
    assert!(
        reply.code == 550 && reply.text().contains("DMARC"),
        "{reply:?}"
    );

    client.expect(&format!("MAIL FROM:<{FAR}>"), 250).await?;
    client
        .expect(&format!("RCPT TO:<{BOB}> NOTIFY=SUCCESS"), 250)
        .await?;
    client.expect("DATA", 354).await?;
    client
        .expect(&format!("From: {FAR}\r\n\r\ntext\r\n."), 250)
        .await?;
    postino.until_queue_is_empty(seconds(30)).await?;

    // A relay domain is not ours, so its own mail passes. A DSN would have arrived before it.
    let id = fresh_id();
    let reply = client
        .transaction(FAR, &[FAR], &letter(&id, FAR, FAR, 500))
        .await?;
    assert_eq!(reply.code, 250, "{reply:?}");
    let arrived = postfix.wait_letters(1).await?;
    assert!(arrived.iter().all(|message| text(message).contains(&id)));
    Ok(())
}
