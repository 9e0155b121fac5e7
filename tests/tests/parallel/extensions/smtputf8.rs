//! SMTPUTF8 (RFC 6531).

use anyhow::Result;
use postino_tests::{ALICE, BOB};

use crate::extensions::{has, inbox, logs, postfix, routed, send, start, texts};

#[tokio::test]
async fn a_message_bounces_only_if_it_needs_what_the_next_hop_lacks() -> Result<()> {
    let modern = postfix("").await?;
    let old = postfix("smtputf8_enable = no").await?;
    let routes = [("modern.test", &modern), ("xn--bcher-kva.test", &old)];
    let postino = start(routed(&routes)).await?;

    postino.done(&["domain", "add", "köln.test"]).await?;
    postino
        .done(&["alias", "add", "用户@köln.test", BOB])
        .await?;
    for to in ["<用户@köln.test>", "<用户@xn--kln-sna.test>"] {
        send(&postino, "SMTPUTF8", &[to], "Grüße").await?;
    }
    for message in inbox(&postino, BOB, 2).await? {
        has(
            &message,
            &[
                "with UTF8SMTPA",
                "for <用户@xn--kln-sna.test>",
                "Subject: Grüße",
            ],
        );
    }

    send(&postino, "SMTPUTF8", &["<jörg@modern.test>"], "Grüße").await?;
    let there = texts(&modern.wait_letters(1).await?).concat();
    has(
        &there,
        &["(Postfix) with UTF8SMTP", "Delivered-To: jörg@modern.test"],
    );

    // The domain has an ASCII form, and the header is ASCII.
    let to = ["<far@bücher.test>", "<jörg@bücher.test>"];
    send(&postino, "SMTPUTF8", &to, "plain").await?;
    logs(&old, "RCPT TO:<far@xn--bcher-kva.test>").await?;
    let dsn = inbox(&postino, ALICE, 1).await?.remove(0);
    has(
        &dsn,
        &[r"Final-Recipient: utf-8; j\x{F6}rg@", "Status: 5.6.7"],
    );
    assert_eq!(dsn.matches("Final-Recipient").count(), 1, "{dsn}");

    send(&postino, "SMTPUTF8", &to[..1], "Grüße").await?;
    let dsn = inbox(&postino, ALICE, 2).await?.remove(1);
    has(&dsn, &["Status: 5.6.7", "message/global-headers"]);
    // Without the parameter, the same header is only eight-bit data.
    send(&postino, "", &to[..1], "Grüße").await?;
    assert_eq!(old.wait_letters(2).await?.len(), 2);
    Ok(())
}
