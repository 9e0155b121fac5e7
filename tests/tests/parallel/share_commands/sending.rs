//! Send-as and send-on-behalf, in one SMTP session that stays open.

use anyhow::{Context, Result};
use postino_tests::imap::Imap;
use postino_tests::smtp::Smtp;
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, BOB, Cluster, PASSWORD};

use super::{DESK, TEAM};
use crate::spam_commands::{command, result};

fn message(from: &str, id: &str) -> Vec<u8> {
    format!("From: {from}\r\nSender: {DESK}\r\nMessage-ID: <{id}@a.test>\r\n\r\nHello\r\n")
        .into_bytes()
}

/// Bob sends to Alice. Returns the reply code.
async fn send(bob: &mut Smtp, sender: &str, from: &str, id: &str) -> Result<u16> {
    Ok(bob
        .transaction(sender, &[ALICE], &message(from, id))
        .await?
        .code)
}

pub(super) async fn needs_a_grant_and_saves_one_copy(cluster: &Cluster) -> Result<()> {
    let mut bob = Smtp::greet(cluster.address("ingress-1", "submission")?).await?;
    bob.authenticate(BOB, PASSWORD).await?;
    // Neither access nor membership grants sending.
    for address in [DESK, TEAM] {
        bob.expect(&format!("MAIL FROM:<{address}>"), 553).await?;
        assert_eq!(send(&mut bob, BOB, address, "no").await?, 550);
    }
    // The owner's script does not see sent copies.
    std::fs::write(cluster.path().join("drop.sieve"), "discard;")?;
    result(cluster, &format!("sieve put {DESK} ~/drop.sieve")).await?;
    result(cluster, &format!("sieve activate {DESK} drop")).await?;

    result(
        cluster,
        &format!("share add {DESK} {TEAM} --send-on-behalf"),
    )
    .await?;
    assert_eq!(send(&mut bob, BOB, DESK, "behalf").await?, 250);
    assert_eq!(
        send(&mut bob, DESK, &format!("{DESK}, {BOB}"), "no").await?,
        550
    );
    result(cluster, &format!("share add {DESK} {BOB} --send-as")).await?;
    result(cluster, &format!("share add {TEAM} {BOB} --send-as")).await?;
    result(cluster, &format!("alias add help@example.org {DESK}")).await?;
    let mut client = Imap::login(cluster.imap()?, BOB, PASSWORD).await?;
    let sent = format!("Shared/{DESK}/Sent");
    assert_eq!(send(&mut bob, DESK, DESK, "as").await?, 250);
    let appended = client
        .append(&format!("{sent} (\\Seen)"), &message(DESK, "as"))
        .await?;
    assert!(appended.tagged.starts_with("OK"), "{appended:?}");
    assert_eq!(
        send(&mut bob, DESK, "help@example.org", "alias").await?,
        250
    );
    assert_eq!(send(&mut bob, TEAM, TEAM, "group").await?, 250);

    // A revocation reaches a transaction that has begun.
    bob.expect(&format!("MAIL FROM:<{TEAM}>"), 250).await?;
    bob.expect(&format!("RCPT TO:<{ALICE}>"), 250).await?;
    result(cluster, &format!("share remove {TEAM} {BOB}")).await?;
    bob.expect("DATA", 354).await?;
    assert_eq!(bob.data(&message(TEAM, "no")).await?.code, 553);
    result(cluster, &format!("share remove {DESK} {BOB} --send-as")).await?;

    cluster.until_queue_is_empty(seconds(60)).await?;
    let status = client
        .ok(&format!("STATUS {sent} (MESSAGES UNSEEN)"))
        .await?;
    assert!(status.find("MESSAGES 3 UNSEEN 0").is_some(), "{status:?}");
    // A mail client may forward the owner's copy of a send-as message, so it must not name the delegate.
    let copies = client.messages(&sent).await?;
    let mut texts = copies.iter().map(|it| String::from_utf8_lossy(it));
    let copy = texts.find(|it| it.contains("<alias@")).context("a copy")?;
    assert!(!copy.contains(BOB), "{copy}");
    let mut alice = Imap::login(cluster.imap()?, ALICE, PASSWORD).await?;
    let received = alice.messages("INBOX").await?;
    assert_eq!(received.len(), 4);
    for (id, sender) in [("<behalf@", BOB), ("<as@", DESK)] {
        let mut texts = received.iter().map(|it| String::from_utf8_lossy(it));
        let text = texts.find(|text| text.contains(id)).context(id)?;
        let senders = Vec::from_iter(
            text.lines()
                .filter_map(|line| line.strip_prefix("Sender: ")),
        );
        assert_eq!(senders, [sender]);
        assert_eq!(text.contains(BOB), sender == BOB, "{text}");
    }
    until(
        "tracking names the person and the copy",
        seconds(60),
        async || {
            let found = command(cluster, "trace --message-id as@a.test")
                .await
                .ok()?;
            found
                .success()
                .ok()
                .filter(|text| text.contains(BOB) && text.contains("Sent"))
        },
    )
    .await?;
    Ok(())
}
