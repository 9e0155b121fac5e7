//! A move into or out of Junk trains rspamd, as in IMAP.

use anyhow::{Context, Result};
use postino_tests::dns::Dns;
use postino_tests::rspamd::Rspamd;
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, Postino};
use serde_json::json;

use crate::jmap::account::{Account, message};

#[tokio::test]
async fn a_move_into_or_out_of_junk_trains_rspamd() -> Result<()> {
    let dns = Dns::start(&[]).await?;
    let rspamd = Rspamd::controller(&dns).await?;
    let builder = Postino::builder()
        .arguments(["--web", "127.0.0.1:0"])
        .set("access.training.url", rspamd.url())
        .set("access.training.password", "env:CONTROLLER_PASSWORD")
        .environment("CONTROLLER_PASSWORD", "controller-password");
    let postino = builder.start().await?;
    postino.until_risen().await?;
    let mut alice = Account::login(&postino, ALICE).await?;
    for (name, from, to) in [
        ("deleted", "Junk", "Trash"),
        ("rescued", "Junk", "INBOX"),
        ("moved", "INBOX", "Junk"),
    ] {
        let id = format!("Message-ID: <{name}@a.test>");
        let body = format!("This message was {name} by its reader after a quick look at its text");
        let email = alice
            .append(from, 1, &message(&["Subject: a", &id], &body))
            .await?;
        let patch = json!({"mailboxIds": {alice.mailbox_id(to).await?: true}});
        assert_eq!(alice.update("Email", &email, patch).await?, "");
    }
    let learned = until("the last lesson", seconds(60), async || {
        Some(rspamd.log()).filter(|log| log.contains("learned message as spam: moved@"))
    });
    let log = learned.await.with_context(|| rspamd.log())?;
    assert!(log.contains("learned message as ham: rescued@"), "{log}");
    assert!(!log.contains("deleted@"), "{log}");
    Ok(())
}
