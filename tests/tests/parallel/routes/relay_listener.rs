//! Applications that send without AUTH.

use anyhow::Result;
use postino_tests::letter::{fresh_id, letter};
use postino_tests::postfix::Postfix;
use postino_tests::program::run;
use postino_tests::smtp::Smtp;
use postino_tests::wait::seconds;
use postino_tests::{Postino, process};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::routes::{FAR, SENDER, rcpt, sending, text};

const APP: &str = "app@example.org";

#[tokio::test]
async fn an_application_sends_signed_mail_from_the_listed_domains_only() -> Result<()> {
    let postfix = Postfix::start("remote.test").await?;
    let tickets = Postfix::start("example.org").await?;
    let postino = Postino::builder()
        .arguments(["--route", &format!("remote.test={}", postfix.address())])
        .arguments([
            "--route",
            &format!("{}={}", sending::ROUTED, tickets.address()),
        ])
        .set("routing.relay_domains", ".test")
        .set(
            "ingress.relay.networks",
            "127.0.0.1/32,127.0.0.3/32,127.0.0.4/32",
        )
        .set("ingress.relay.any_sender", "127.0.0.2/31,127.0.0.4/32")
        .set("inbound.internal_servers", "127.0.0.4/32")
        .set("ingress.relay.starttls", false)
        .set("ingress.lmtp.networks", "127.0.0.1/32")
        .start()
        .await?;
    let mut client = Smtp::greet(postino.address("relay")).await?;
    client.expect(&format!("MAIL FROM:<{SENDER}>"), 553).await?;
    for (sender, header) in [
        (APP, format!("From: {SENDER}")),
        (APP, format!("From: {APP}, {SENDER}")),
        (APP, format!("From: {APP}\r\nFrom: {SENDER}")),
        ("", format!("From: {SENDER}")),
        ("", "Subject: no author".to_owned()),
    ] {
        let message = format!("{header}\r\n\r\ntext\r\n");
        let reply = client
            .transaction(sender, &[FAR], message.as_bytes())
            .await?;
        assert_eq!(reply.code, 550, "{header}");
    }
    let message = letter(&fresh_id(), APP, FAR, 500);
    let message = [b"Bcc: hidden@remote.test\r\n", &message[..]].concat();
    assert_eq!(client.transaction(APP, &[FAR], &message).await?.code, 250);
    let arrived = text(&postfix.wait_letters(1).await?[0]);
    assert!(
        arrived.starts_with(&format!("Return-Path: <{APP}>")),
        "{arrived}"
    );
    assert!(
        arrived.contains("DKIM-Signature:") && arrived.contains("d=example.org"),
        "{arrived}"
    );
    assert!(!arrived.contains("hidden@"), "{arrived}");

    assert_eq!(rcpt(postino.smtp(), "far@remote.example").await?, 550);
    let offer = client.expect("EHLO app.test", 250).await?.text();
    assert!(!offer.contains("STARTTLS"), "{offer}");
    assert_ne!(client.command("STARTTLS").await?.code, 220);
    let mut outsider = Smtp::connect(postino.smtp()).await?;
    assert!(
        outsider
            .expect("EHLO far.test", 250)
            .await?
            .text()
            .contains("STARTTLS")
    );
    for listener in ["relay", "lmtp"] {
        let unlisted = Smtp::connect_from([127, 0, 0, 2].into(), postino.address(listener)).await;
        let refusal = unlisted.err().map(|error| error.to_string());
        assert!(refusal.is_some_and(|why| why.contains("554")), "{listener}");
    }
    sending::an_old_server_hands_over_its_queue(&postino, &postfix).await?;
    sending::an_address_has_its_own_route(&postino, &tickets).await?;
    sending::a_send_only_domain_is_signed_and_remote(&postino, &postfix).await?;
    sending::one_login_sends_for_a_domain(&postino, &postfix).await?;
    sending::rules_rewrite_before_signing(&postino, &postfix).await
}

#[tokio::test]
async fn a_proxy_header_ends_the_session() -> Result<()> {
    let postino = Postino::builder().start().await?;
    let version_1 = b"PROXY TCP4 192.0.2.1 192.0.2.2 40000 25\r\n";
    let version_2 = b"\r\n\r\n\0\r\nQUIT\n\x20\0\0\0\r\n";
    for listener in ["relay", "lmtp"] {
        for (header, last) in [(&version_1[..], "421 "), (&version_2[..], "221 ")] {
            let mut stream = TcpStream::connect(postino.address(listener)).await?;
            stream.write_all(&[header, b"NOOP\r\n"].concat()).await?;
            let mut replies = String::new();
            timeout(seconds(30), stream.read_to_string(&mut replies)).await??;
            let line = replies.lines().last().unwrap_or_default();
            assert!(line.starts_with(last), "{listener}: {replies}");
        }
    }
    Ok(())
}

#[tokio::test]
async fn the_listeners_need_their_limits() -> Result<()> {
    let binary = process::binary()?.to_string_lossy().into_owned();
    let relay = "listen.relay=127.0.0.1:0";
    for (settings, missing) in [
        (&[relay][..], "ingress.relay.networks"),
        (
            &[relay, "ingress.relay.networks=10.0.0.0/8"],
            "ingress.relay.sender_domains",
        ),
        (&["listen.lmtp=127.0.0.1:0"], "ingress.lmtp.networks"),
        (
            &["ingress.relay.any_sender=0.0.0.0/0"],
            "ingress.relay.any_sender",
        ),
    ] {
        let mut arguments = vec!["config", "check"];
        arguments.extend(settings.iter().flat_map(|setting| ["--set", setting]));
        let output = run(&binary, &arguments).await?;
        assert!(
            output.code != 0 && output.stderr.contains(missing),
            "{}",
            output.stderr
        );
    }
    let twice = run(
        &binary,
        &[
            "config",
            "check",
            "--set",
            "routing.routes=*=a.test:25,*=b.test:25",
        ],
    )
    .await?;
    assert!(
        twice.code == 0 && twice.stderr.contains("two entries for *"),
        "{}",
        twice.stderr
    );
    Ok(())
}
