//! MX preferences hold although connections are reused.

use anyhow::Result;
use postino_tests::dns::Dns;
use postino_tests::letter::{fresh_id, letter};
use postino_tests::port::Port;
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, PASSWORD, Postino, smtp};

use crate::outbound::scripted::{Script, Server, say};

#[tokio::test]
async fn an_idle_connection_to_a_stale_backup_mx_bounces_no_good_mail() -> Result<()> {
    let port = Port::reserve()?;
    let answering = |rcpt| Script {
        rcpt,
        ..Script::offering(&[])
    };
    let (full, good) = ("r0@remote.test", "r1@remote.test");
    let primary = answering(vec![say(452, "4.2.2 Mailbox full"), say(250, "ok")]);
    let primary = Server::start_at(port.address(), &primary).await?;
    let backup = answering(vec![say(554, "5.7.1 Relay access denied"); 2]);
    let backup = Server::start_at((port.private_host(), port.number()).into(), &backup).await?;
    let dns = Dns::start(&[
        "remote.test. MX 10 primary.remote.test.",
        "remote.test. MX 20 backup.remote.test.",
        &format!("primary.remote.test. A {}", primary.address.ip()),
        &format!("backup.remote.test. A {}", backup.address.ip()),
    ])
    .await?;
    let postino = Postino::builder()
        .arguments(["--dns", &dns.address().to_string()])
        .set("routing.smtp_port", port.number())
        .set("queue.remote.idle", "5m")
        .start()
        .await?;
    for (delivered, to) in [full, good, good, good].into_iter().enumerate() {
        let message = letter(&fresh_id(), ALICE, to, 500);
        let submission = postino.address("submission");
        let id = smtp::submit(submission, ALICE, PASSWORD, &[to], &message).await?;
        // The full mailbox keeps the primary's reply, and stays in the queue.
        let is_tried = async || match delivered {
            0 => {
                let shown = postino.done(&["queue", "show", &id, "--json"]).await.ok()?;
                shown.contains("452 4.2.2").then_some(())
            }
            _ => (primary.transfers() == delivered).then_some(()),
        };
        until("the primary has answered", seconds(30), is_tried).await?;
    }
    assert_eq!((primary.transfers(), backup.transfers()), (3, 0));
    Ok(())
}
