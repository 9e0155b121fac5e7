//! What earlier releases have written is read, served and gone on with.

use std::net::SocketAddr;

use anyhow::{Result, ensure};
use postino_tests::letter::{below_trace, fresh_id, letter};
use postino_tests::postfix::Postfix;
use postino_tests::release::{CAROL, Contents, archives, open, restore, see, see_at};
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, PASSWORD, imap, smtp};

/// Clients see what they saw, and the app password logs in.
async fn same(now: Contents, then: &Contents, imap: SocketAddr) -> Result<()> {
    assert_eq!(now.directory, then.directory);
    assert_eq!(now.mail, then.mail);
    if let Some(password) = &then.app_password {
        imap::Imap::login(imap, CAROL, password).await?;
    }
    Ok(())
}

#[tokio::test]
async fn the_backup_of_every_release_is_restored() -> Result<()> {
    let mut restored = 0;
    for archive in archives()? {
        println!("{}", archive.display());
        let postfix = Postfix::start("remote.test").await?;
        let Some((cluster, then)) = restore(&archive, postfix.address()).await? else {
            continue;
        };
        let admin = async |command: &[&str]| cluster.command(command).await?.success();
        // Needs the feature level of this build.
        admin(&["domain", "dkim", "generate", "kept.test"]).await?;
        let imap = cluster.imap()?;
        same(see_at(imap, admin).await?, &then, imap).await?;

        // A restore holds remote delivery.
        admin(&["queue", "release"]).await?;
        let messages = postfix.wait_letters(1).await?;
        let sent = then.waiting.replace("\r\n", "\n");
        let came = below_trace(&messages[0], sent.as_bytes());
        assert_eq!(came, Some(sent.as_bytes()));
        cluster.down().await?;
        restored += 1;
    }
    ensure!(restored > 0, "no release has left a backup");
    Ok(())
}

#[tokio::test]
async fn data_of_every_release_is_read_and_gone_on_with() -> Result<()> {
    let archives = archives()?;
    ensure!(!archives.is_empty(), "no release has left its data");
    for archive in archives {
        println!("{}", archive.display());
        let postfix = Postfix::start("remote.test").await?;
        let (mut postino, then) = open(&archive, postfix.address()).await?;
        same(see(&postino).await?, &then, postino.imap()).await?;

        // Old mail gets threads in the background, and nothing else changes.
        let mut carol = imap::Imap::login(postino.imap(), CAROL, PASSWORD).await?;
        carol.ok("EXAMINE INBOX").await?;
        until("every message has a thread", seconds(30), async || {
            let fetched = carol.ok("FETCH 1:* THREADID").await.ok()?;
            fetched.find("THREADID (T")?;
            fetched.find("THREADID NIL").is_none().then_some(())
        })
        .await?;
        drop(carol);
        same(see(&postino).await?, &then, postino.imap()).await?;

        // The queue has its letter, and delivers it.
        let letters = postfix.wait_letters(1).await?;
        let sent = then.waiting.replace("\r\n", "\n");
        let came = below_trace(&letters[0], sent.as_bytes());
        assert_eq!(came, Some(sent.as_bytes()));
        postino.until_queue_is_empty(seconds(30)).await?;

        // Old data takes new mail, also after it was written by this build.
        let before = then.mail[CAROL]["INBOX"].len();
        let message = letter(&fresh_id(), ALICE, CAROL, 2000);
        smtp::send(postino.smtp(), ALICE, &[CAROL], &message).await?;
        let inbox = imap::inbox(postino.imap(), CAROL, PASSWORD, before + 1).await?;
        let last = below_trace(&inbox[before], &message);
        assert_eq!(last, Some(message.as_slice()));
        postino.stop().await?;
        postino.start_again().await?;
        let again = imap::inbox(postino.imap(), CAROL, PASSWORD, before + 1).await?;
        assert_eq!(again, inbox);
    }
    Ok(())
}
