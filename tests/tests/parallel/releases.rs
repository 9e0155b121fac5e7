//! What earlier releases have written is read, served and gone on with.

use std::path::Path;

use anyhow::{Result, ensure};
use postino_tests::letter::{below_trace, fresh_id, letter};
use postino_tests::postfix::Postfix;
use postino_tests::release::{CAROL, Contents, System, archives, arrived, open, restore, see};
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, DOMAIN, PASSWORD, imap, smtp};

/// The archives from before feature level 8. Every other one must have its features.
const WITHOUT_FEATURES: [&str; 2] = ["0.1.0.tar.gz", "193acd2.tar.gz"];

/// Clients see what they saw, and the app password logs in.
async fn same(system: System<'_>, then: &Contents) -> Result<()> {
    let now = see(system).await?;
    assert_eq!(now.directory, then.directory);
    assert_eq!(now.mail, then.mail);
    if let Some(password) = &then.app_password {
        imap::Imap::login(system.address("imap")?, CAROL, password).await?;
    }
    Ok(())
}

/// The queue delivers its deferred message, and the archive's features work.
async fn works(
    system: System<'_>,
    archive: &Path,
    then: &Contents,
    postfix: &Postfix,
) -> Result<()> {
    arrived(postfix, &then.waiting, seconds(30)).await?;
    match &then.features {
        Some(features) => features.check(system, postfix).await?,
        None => assert!(WITHOUT_FEATURES.iter().any(|name| archive.ends_with(name))),
    }
    Ok(())
}

async fn restore_every_backup(stores: usize) -> Result<()> {
    let mut restored = 0;
    for archive in archives()? {
        println!("{}", archive.display());
        let postfix = Postfix::start("remote.test").await?;
        let Some((cluster, then)) = restore(&archive, stores, postfix.address()).await? else {
            continue;
        };
        let system = System::Cluster(&cluster);
        // Needs the feature level of this build.
        system
            .admin(&[
                "domain",
                "dkim",
                "generate",
                DOMAIN,
                "--algorithm",
                "ed25519",
            ])
            .await?;
        same(system, &then).await?;

        // A restore holds remote delivery.
        system.admin(&["queue", "release"]).await?;
        works(system, &archive, &then, &postfix).await?;
        cluster.until_queue_is_empty(seconds(30)).await?;
        cluster.down().await?;
        restored += 1;
    }
    ensure!(restored > 0, "no release has left a backup");
    Ok(())
}

#[tokio::test]
async fn the_backup_of_every_release_is_restored() -> Result<()> {
    restore_every_backup(1).await
}

#[tokio::test]
async fn the_backup_of_every_release_is_restored_onto_three_stores() -> Result<()> {
    restore_every_backup(3).await
}

#[tokio::test]
async fn data_of_every_release_is_read_and_gone_on_with() -> Result<()> {
    let archives = archives()?;
    ensure!(!archives.is_empty(), "no release has left its data");
    for archive in archives {
        println!("{}", archive.display());
        let postfix = Postfix::start("remote.test").await?;
        let (mut postino, then) = open(&archive, postfix.address()).await?;
        same(System::Single(&postino), &then).await?;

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
        same(System::Single(&postino), &then).await?;

        works(System::Single(&postino), &archive, &then, &postfix).await?;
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
