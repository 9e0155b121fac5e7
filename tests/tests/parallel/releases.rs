//! What earlier releases have written is read, served and gone on with.

use std::path::{Path, PathBuf};

use anyhow::{Result, ensure};
use postino_tests::bucket::S3;
use postino_tests::letter::{below_trace, fresh_id, letter};
use postino_tests::postfix::Postfix;
use postino_tests::release::{
    CAROL, Contents, Origin, System, archives, arrived, open, restore, see,
};
use postino_tests::release::{count_flushed, encrypted, packed, unpack};
use postino_tests::replicas::agree;
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, BOB, DOMAIN, PASSWORD, imap, smtp};

/// The archives from before feature level 8. Every other one must have its features.
const WITHOUT_FEATURES: [&str; 2] = ["0.1.0.tar.gz", "193acd2.tar.gz"];
/// The archives from before feature level 9. Every other one must have its features, tables and clusters.
const BEFORE_LEVEL_9: [&str; 3] = ["0.1.0.tar.gz", "193acd2.tar.gz", "4ed8eb14.tar.gz"];

/// The archives from feature level 9 on.
fn since_level_9() -> Result<Vec<PathBuf>> {
    let mut archives = archives()?;
    archives.retain(|archive| !BEFORE_LEVEL_9.iter().any(|name| archive.ends_with(name)));
    ensure!(!archives.is_empty(), "no archive has feature level 9");
    Ok(archives)
}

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
    origin: Origin,
    archive: &Path,
    then: &Contents,
    postfix: &Postfix,
) -> Result<()> {
    arrived(postfix, &then.waiting, seconds(30)).await?;
    match &then.features {
        Some(features) => features.check(system, postfix).await?,
        None => assert!(WITHOUT_FEATURES.iter().any(|name| archive.ends_with(name))),
    }
    match &then.level9 {
        Some(level9) => level9.check(system, origin).await?,
        None => assert!(BEFORE_LEVEL_9.iter().any(|name| archive.ends_with(name))),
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
        works(system, Origin::Backup, &archive, &then, &postfix).await?;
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

        works(
            System::Single(&postino),
            Origin::Data,
            &archive,
            &then,
            &postfix,
        )
        .await?;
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

#[tokio::test]
async fn the_databases_of_a_release_have_tables_and_a_write_ahead_log() -> Result<()> {
    for archive in since_level_9()? {
        // The single process, three encrypted stores, and the store with object storage.
        let count = count_flushed(unpack(&archive).await?.path())?;
        assert_eq!(count, 5, "{}", archive.display());
    }
    Ok(())
}

async fn start_every_encrypted_cluster(origin: Origin) -> Result<()> {
    for archive in since_level_9()? {
        println!("{}", archive.display());
        let postfix = Postfix::start("remote.test").await?;
        let (running, then) = encrypted::start(&archive, origin, postfix.address()).await?;
        let cluster = &running.cluster;
        let system = System::Cluster(cluster);
        same(system, &then).await?;
        if origin == Origin::Backup {
            system.admin(&["queue", "release"]).await?;
        }
        arrived(&postfix, &then.waiting, seconds(60)).await?;

        // Bob's account has moved to an added shard.
        let before = then.mail[BOB]["INBOX"].len();
        let message = letter(&fresh_id(), ALICE, BOB, 2000);
        smtp::send(cluster.smtp()?, ALICE, &[BOB], &message).await?;
        let inbox = imap::inbox(cluster.imap()?, BOB, PASSWORD, before + 1).await?;
        assert_eq!(below_trace(&inbox[before], &message), Some(&message[..]));
        agree(cluster, "store-1").await?;
        cluster.down().await?;
    }
    Ok(())
}

#[tokio::test]
async fn three_encrypted_stores_of_a_release_start() -> Result<()> {
    start_every_encrypted_cluster(Origin::Data).await
}

#[tokio::test]
async fn the_encrypted_backup_of_a_release_is_restored() -> Result<()> {
    start_every_encrypted_cluster(Origin::Backup).await
}

#[tokio::test]
async fn the_bucket_of_a_release_is_read_from_its_data_and_its_backup() -> Result<()> {
    let s3 = S3::start().await?;
    for archive in since_level_9()? {
        for origin in [Origin::Data, Origin::Backup] {
            println!("{}: {origin:?}", archive.display());
            packed::check(&archive, origin, &s3).await?;
        }
    }
    Ok(())
}
