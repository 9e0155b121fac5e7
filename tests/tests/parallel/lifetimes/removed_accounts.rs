//! A removed account is gone for users and senders, and comes back until it is purged or expires.

use postino_tests::letter::{fresh_id, letter};
use postino_tests::replicas::agree;
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, BOB, imap, smtp};
use tempfile::TempDir;

use super::*;

#[tokio::test]
async fn a_removed_account_comes_back_until_it_is_purged() -> Result<()> {
    let cluster = start(Cluster::builder().tls()).await?;
    send(&cluster).await?;
    let inbox = imap::inbox(cluster.imap()?, BOB, PASSWORD, 1).await?;
    a_hold_blocks_the_removal(&cluster).await?;
    let status = inbox_status(&cluster).await?;
    the_removal_ends_all_access(&cluster).await?;

    add_account(&cluster, BOB).await?;
    assert_eq!(login(&cluster, BOB).await?.count("INBOX").await?, 0);
    let restore = format!("account restore {BOB}");
    refused(&cluster, &restore, "in use by another account").await?;
    done(&cluster, &format!("account remove {BOB} --purge")).await?;
    assert_eq!(rows(&cluster, "account removed").await?.len(), 1);

    done(&cluster, &format!("hold add {ALICE} --reason case-8")).await?;
    let directory = TempDir::with_prefix("postino-backup-")?;
    let backup = directory.path().join("backup");
    done(&cluster, &format!("backup create {}", backup.display())).await?;
    let leader = cluster.leader(0).await?;
    cluster.kill(&leader).await?;
    cluster.start(&leader).await?;
    settle(&cluster).await?;

    done(&cluster, &restore).await?;
    assert_eq!(inbox_status(&cluster).await?, status);
    send(&cluster).await?;
    assert_eq!(
        imap::inbox(cluster.imap()?, BOB, PASSWORD, 2).await?[0],
        inbox[0]
    );

    let purge = format!("account purge {BOB} --yes");
    refused(&cluster, &purge, "no such removed account").await?;
    done(&cluster, &format!("account remove {BOB}")).await?;
    done(&cluster, &purge).await?;
    refused(&cluster, &restore, "no such removed account").await?;
    let actions = [
        ("AddHold", "case-7"),
        ("LiftHold", BOB),
        ("EraseAccount", BOB),
        ("RestoreRemovedAccount", BOB),
        ("PurgeRemovedAccount", BOB),
    ];
    audited(&cluster, &actions).await?;
    agree(&cluster, "store-1").await?;
    cluster.down().await?;

    let cluster = start(Cluster::builder().restore(&backup)).await?;
    refused(&cluster, &format!("account remove {ALICE}"), "legal hold").await?;
    done(&cluster, &restore).await?;
    assert_eq!(login(&cluster, BOB).await?.messages("INBOX").await?, inbox);
    done(&cluster, "retention resume").await?;
    a_shorter_period_erases_it(&cluster).await?;
    cluster.down().await
}

async fn send(cluster: &Cluster) -> Result<String> {
    let message = letter(&fresh_id(), "far@remote.test", BOB, 2000);
    smtp::send(cluster.smtp()?, "far@remote.test", &[BOB], &message).await
}

async fn inbox_status(cluster: &Cluster) -> Result<String> {
    let mut session = login(cluster, BOB).await?;
    let status = session
        .ok("STATUS INBOX (UIDVALIDITY UIDNEXT MESSAGES UNSEEN)")
        .await?;
    Ok(format!(
        "{:?}",
        status.find("UIDVALIDITY").context("STATUS")?
    ))
}

/// The account moves during the hold.
async fn a_hold_blocks_the_removal(cluster: &Cluster) -> Result<()> {
    done(cluster, &format!("hold add {BOB} --reason case-7")).await?;
    for shard in [1, 2] {
        done(cluster, &format!("account move {BOB} --to {shard} --wait")).await?;
    }
    for node in ["store-1", "store-2", "store-3"] {
        let holds = cluster
            .command_at(node, &["hold", "list"])
            .await?
            .success()?;
        assert!(holds.contains(BOB) && holds.contains("case-7"), "{holds}");
    }
    for command in ["remove", "remove --purge", "purge --deleted-mail"] {
        refused(cluster, &format!("account {command} {BOB}"), "legal hold").await?;
    }
    done(cluster, &format!("hold lift {BOB}")).await?;
    refused(cluster, &format!("hold lift {BOB}"), "not on legal hold").await
}

async fn the_removal_ends_all_access(cluster: &Cluster) -> Result<()> {
    let (mut selected, mut other) = (login(cluster, BOB).await?, login(cluster, BOB).await?);
    selected.ok("SELECT INBOX").await?;
    done(cluster, &format!("account remove {BOB}")).await?;
    let fetched = selected.ok("FETCH 1 BODY.PEEK[]").await;
    assert_eq!(fetched.map_or(0, |it| it.literals().len()), 0);
    assert!(other.ok("EXAMINE INBOX").await.is_err());
    assert!(login(cluster, BOB).await.is_err());
    let refusal = send(cluster).await.expect_err("Bob is removed").to_string();
    assert!(refusal.contains("550 5.1.1"), "{refusal}");
    assert!(!done(cluster, "account list").await?.contains(BOB));
    assert_eq!(rows(cluster, "account removed").await?[0]["address"], BOB);
    Ok(())
}

async fn a_shorter_period_erases_it(cluster: &Cluster) -> Result<()> {
    done(cluster, &format!("account remove {BOB}")).await?;
    cluster.down().await?;
    cluster.up(&["--", "--set", "recovery.period=1s"]).await?;
    let expired = async || {
        rows(cluster, "account removed")
            .await
            .ok()?
            .is_empty()
            .then_some(())
    };
    until("the account expires", seconds(120), expired).await?;
    refused(
        cluster,
        &format!("account restore {BOB}"),
        "no such removed account",
    )
    .await
}
