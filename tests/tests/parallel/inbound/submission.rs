//! What local and remote recipients see of a submitted message.

use anyhow::Result;
use postino_tests::postfix::Postfix;
use postino_tests::{ALICE, BOB, PASSWORD, Postino, imap, smtp};

use crate::inbound::values;

#[tokio::test]
async fn a_scripts_message_is_completed_and_discloses_nothing() -> Result<()> {
    let postfix = Postfix::start("remote.test").await?;
    let routes = format!("[\"remote.test={}\"]", postfix.address());
    let postino = Postino::builder()
        .set("routing.routes", routes)
        .set("ingress.hide_client", true)
        .start()
        .await?;
    let message = b"Bcc: hidden@remote.test,\r\n secret@remote.test\nSubject: s\r\n\
                    resent-bcc : secret@remote.test\r\ndisk full\n.\nQUIT\r\n";
    let mut client = smtp::Smtp::greet(postino.address("submission")).await?;
    assert_eq!(client.authenticate(ALICE, PASSWORD).await?.code, 235);
    client.expect(&format!("MAIL FROM:<{ALICE}>"), 250).await?;
    client.expect(&format!("RCPT TO:<{BOB}>"), 250).await?;
    client.expect("RCPT TO:<hidden@remote.test>", 250).await?;
    client.expect("DATA", 354).await?;
    client.send(message).await?;
    client.expect(".", 250).await?;

    let local = imap::inbox(postino.imap(), BOB, PASSWORD, 1).await?;
    assert!(!String::from_utf8_lossy(&local[0]).contains("hidden"));
    let remote = postfix.wait_letters(1).await?;
    for copy in [&local[0], &remote[0]] {
        let text = String::from_utf8_lossy(copy).replace("\r\n", "\n");
        assert!(
            text.ends_with("Subject: s\n\ndisk full\n.\nQUIT\n"),
            "{text}"
        );
        assert_eq!(values(copy, "From"), [ALICE], "{text}");
        assert!(!text.contains("secret") && !text.contains("client.test"));
        let ours = values(copy, "Received").pop().unwrap_or_default();
        assert!(ours.starts_with("by ") && ours.ends_with(" with ESMTPA"));
    }

    // Mail from other servers keeps its client.
    smtp::send(postino.smtp(), "", &[ALICE], b"Subject: s\r\n").await?;
    let incoming = imap::inbox(postino.imap(), ALICE, PASSWORD, 1).await?;
    assert_eq!(
        values(&incoming[0], "Received"),
        ["from client.test ([127.0.0.1])"]
    );
    Ok(())
}

#[tokio::test]
async fn a_from_without_a_domain_gets_the_sender_and_is_signed() -> Result<()> {
    let postfix = Postfix::start("remote.test").await?;
    let postino = Postino::builder()
        .set(
            "routing.routes",
            format!("[\"remote.test={}\"]", postfix.address()),
        )
        .set("ingress.relay.networks", "127.0.0.1/32")
        .start()
        .await?;
    let mut user = smtp::Smtp::greet(postino.address("submission")).await?;
    assert_eq!(user.authenticate(ALICE, PASSWORD).await?.code, 235);
    let mut relay = smtp::Smtp::greet(postino.address("relay")).await?;
    let message = |from: &str| format!("From: {from}\r\nSubject: s\r\n\r\ntext\r\n").into_bytes();
    let to = ["far@remote.test"];
    let mut expected = Vec::new();
    for client in [&mut user, &mut relay] {
        for (from, name) in [
            ("root (Cron Daemon)", "\"root (Cron Daemon)\" "),
            ("=?utf-8?q?J=C3=BC?=\r\nFrom: other", "=?utf-8?q?J=C3=BC?= "),
            (r#""a\" <ceo@bank.test>""#, "\"a <ceo@bank.test>\" "),
        ] {
            assert_eq!(
                client.transaction(ALICE, &to, &message(from)).await?.code,
                250,
                "{from}"
            );
            expected.push(format!("{name}<{ALICE}>"));
        }
        for from in ["root, ceo@bank.test", "root\r\nFrom: ceo@bank.test"] {
            assert_eq!(
                client.transaction(ALICE, &to, &message(from)).await?.code,
                550,
                "{from}"
            );
        }
    }
    assert_eq!(
        relay.transaction("", &to, &message("root")).await?.code,
        550
    );

    let mut found = Vec::new();
    for copy in postfix.wait_letters(6).await? {
        let text = String::from_utf8_lossy(&copy);
        assert!(
            text.contains("DKIM-Signature:") && text.contains("d=example.org"),
            "{text}"
        );
        let authors = text.lines().filter_map(|line| line.strip_prefix("From: "));
        found.extend(authors.map(str::to_owned));
    }
    found.sort();
    expected.sort();
    assert_eq!(found, expected);
    Ok(())
}
