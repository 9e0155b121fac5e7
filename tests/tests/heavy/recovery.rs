//! Store nodes that come back after a long time: they heal by themselves, while the others serve.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use postino_tests::faults::disk::Disk;
use postino_tests::faults::volume::{has_bodies, tables};
use postino_tests::letter::{fresh_id, letter};
use postino_tests::process::is_alive;
use postino_tests::status::{has_layout, is_settled, list, node, number, until_status};
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, BOB, Cluster, PASSWORD, imap, smtp};
use tempfile::TempDir;

/// Letters that come while one store is away: several times what the log keeps for it.
const LETTERS: usize = 80;

/// How far each shard has come on a store node.
async fn applied(cluster: &Cluster, node: &str) -> Result<BTreeMap<u64, u64>> {
    let status = cluster.status_at(node).await?;
    let groups = status["groups"].as_array().context("groups")?;
    let applied = |group: &serde_json::Value| {
        let shard = group["shard"].as_u64().context("shard")?;
        Ok((
            shard,
            group["applied_index"].as_u64().context("applied_index")?,
        ))
    };
    groups.iter().map(applied).collect()
}

#[tokio::test]
async fn a_store_that_was_away_past_the_purge_heals_by_a_snapshot_and_serves() -> Result<()> {
    let cluster = Cluster::builder()
        .set("store.raft.log_entries", 8)
        .start()
        .await?;
    let message = letter(&fresh_id(), ALICE, BOB, 3000);
    let send = async || smtp::send(cluster.smtp()?, ALICE, &[BOB], &message).await;
    send().await?;
    cluster.kill("store-3").await?;
    for _ in 0..LETTERS {
        send().await?;
    }
    cluster.start("store-3").await?;
    let healed = async || {
        let log = cluster.log("store-3");
        log.contains("a snapshot is installed").then_some(())
    };
    until("store-3 has a snapshot", seconds(60), healed).await?;
    let caught_up = async || {
        let there = applied(&cluster, "store-1").await.ok()?;
        let here = applied(&cluster, "store-3").await.ok()?;
        (there == here).then_some(())
    };
    until("store-3 has caught up", seconds(60), caught_up).await?;

    // Now nothing works without it.
    cluster.kill("store-2").await?;
    send().await?;
    let inbox = imap::inbox(cluster.imap()?, BOB, PASSWORD, LETTERS + 2).await?;
    assert_eq!(inbox.len(), LETTERS + 2);
    assert!(inbox.iter().all(|letter| letter.ends_with(&message)));
    // The other one that was there all the time goes too, and comes back: what store-3 got by
    // the snapshot is what it leads with, or what it gives away.
    cluster.start("store-2").await?;
    until("all have caught up", seconds(60), async || {
        let there = applied(&cluster, "store-2").await.ok()?;
        let here = applied(&cluster, "store-3").await.ok()?;
        (there == here).then_some(())
    })
    .await?;
    cluster.kill("store-1").await?;
    send().await?;
    let inbox = imap::inbox(cluster.imap()?, BOB, PASSWORD, LETTERS + 3).await?;
    assert!(inbox.iter().all(|letter| letter.ends_with(&message)));
    Ok(())
}

/// A store that has lost what it had comes back as a new node in its own place, without a command.
async fn comes_back(lose: impl FnOnce(&Path) -> Result<()>) -> Result<()> {
    comes_back_after(async |_, data| lose(data)).await
}

/// The same. `lose` finds store-2 killed, and leaves it ended.
async fn comes_back_after(lose: impl AsyncFnOnce(&Cluster, &Path) -> Result<()>) -> Result<()> {
    let cluster = Cluster::builder().set("store.shards", 4).start().await?;
    let settled = |status: &serde_json::Value| {
        is_settled(status, 5, 3) && has_layout(status, "arrival-order")
    };
    let status = until_status(&cluster, "store-1", "it is settled", settled).await?;
    let before = number(&cluster, &status, "store-2")?;
    let message = letter(&fresh_id(), ALICE, BOB, 3000);
    let send = async || smtp::send(cluster.smtp()?, ALICE, &[BOB], &message).await;
    for _ in 0..10 {
        send().await?;
    }
    cluster.kill("store-2").await?;
    let data = cluster.path().join("store-2/store");
    lose(&cluster, data.as_path()).await?;
    send().await?;
    cluster.start("store-2").await?;
    // It is ready, so the next one can go.
    cluster.kill("store-3").await?;
    send().await?;
    cluster.start("store-3").await?;
    let healed = |status: &serde_json::Value| {
        let three = list(status, "nodes").len() == 3;
        is_settled(status, 5, 3) && three && node(status, &before).is_none()
    };
    until_status(&cluster, "store-1", "another node is in its place", healed).await?;
    // What could not be trusted takes no room any longer.
    let cleared = async || {
        let mut names = fs::read_dir(&data).ok()?.flatten().map(|it| it.file_name());
        let kept = names.any(|name| name.to_string_lossy().starts_with("damaged-"));
        (!kept).then_some(())
    };
    until("the damaged database is deleted", seconds(60), cleared).await?;
    // What it holds now is enough for a majority.
    cluster.kill("store-3").await?;
    send().await?;
    let inbox = imap::inbox(cluster.imap()?, BOB, PASSWORD, 13).await?;
    assert!(inbox.iter().all(|letter| letter.ends_with(&message)));
    Ok(())
}

#[tokio::test]
async fn a_store_that_lost_its_disk_comes_back_as_a_new_node() -> Result<()> {
    comes_back(|data| {
        fs::remove_dir_all(data.join("db"))?;
        Ok(fs::remove_file(data.join("identity"))?)
    })
    .await
}

/// Damages a store's logs somewhere in the midst of what was synced long ago.
fn damage_logs(data: &Path, damage: impl Fn(&mut Vec<u8>, usize)) -> Result<()> {
    let mut damaged = 0;
    for entry in fs::read_dir(data.join("db"))? {
        let path = entry?.path();
        let mut bytes = match path.extension() {
            Some(extension) if extension == "log" => fs::read(&path)?,
            _ => continue,
        };
        if bytes.len() > 1000 {
            let middle = bytes.len() / 2;
            damage(&mut bytes, middle);
            fs::write(&path, bytes)?;
            damaged += 1;
        }
    }
    ensure!(damaged > 0, "there is no log to be damaged");
    Ok(())
}

#[tokio::test]
async fn a_store_whose_disk_is_damaged_puts_it_aside_and_comes_back_as_a_new_node() -> Result<()> {
    comes_back(|data| damage_logs(data, |bytes, middle| bytes[middle] ^= 0x40)).await
}

#[tokio::test]
async fn a_store_whose_log_lost_its_end_comes_back_as_a_new_node() -> Result<()> {
    comes_back(|data| damage_logs(data, Vec::truncate)).await
}

/// Damages the first body in each of a store's files that hold some. Nobody reads them as it starts.
fn damage_bodies(cluster: &Cluster, store: &str) -> Result<()> {
    let mut damaged = 0;
    for path in tables(cluster, store)? {
        if has_bodies(&path) {
            let mut bytes = fs::read(&path)?;
            bytes[100] ^= 0x40;
            fs::write(&path, bytes)?;
            damaged += 1;
        }
    }
    ensure!(damaged > 0, "there is no file with bodies");
    Ok(())
}

#[tokio::test]
async fn a_store_that_finds_a_damaged_file_while_it_runs_ends_and_comes_back_as_a_new_node()
-> Result<()> {
    comes_back_after(async |cluster, _| {
        // As it starts, it moves into files what it finds in its log.
        cluster.start("store-2").await?;
        cluster.kill("store-2").await?;
        damage_bodies(cluster, "store-2")?;
        // Whoever asks it for a body early ends it before it is ready.
        let started = cluster.start("store-2").await;
        println!("started: {started:?}");
        let pid = cluster.node("store-2")?.pid;
        let ended = async || {
            // Reads all that there is.
            let verified = cluster.command(&["cluster", "verify"]).await;
            println!("verified: {:?}", verified.is_ok());
            (!is_alive(pid)).then_some(())
        };
        until("the store has found it, and ended", seconds(120), ended).await?;
        let log = cluster.log("store-2");
        ensure!(log.contains("the disk is damaged"), "it ended otherwise");
        ensure!(!log.contains("was set aside"), "it was found at a start");
        Ok(())
    })
    .await
}

#[tokio::test]
async fn a_store_whose_writes_fail_ends_and_has_what_it_acknowledged() -> Result<()> {
    let directory = TempDir::with_prefix("postino-cluster-")?;
    let disk = Disk::mount(&directory.path().join("store-1"), 512 << 20)?;
    // What it says last must not need the disk that is full.
    let log = directory.path().join("store-1.log");
    std::os::unix::fs::symlink(log, directory.path().join("store-1/log"))?;
    let cluster = Cluster::builder()
        .stores(1)
        .directory(directory)
        // Nothing is refused ahead of the disk: the disk itself refuses.
        .set("store.database.reserve", 0)
        .set("ingress.hand_over_timeout", "5s")
        .start()
        .await?;
    let pid = cluster.node("store-1")?.pid;
    disk.fill(0)?;
    let message = letter(&fresh_id(), ALICE, BOB, 4 << 20);
    let acknowledged = std::cell::Cell::new(0);
    let ended = async || {
        if smtp::send(cluster.smtp().ok()?, ALICE, &[BOB], &message)
            .await
            .is_ok()
        {
            acknowledged.set(acknowledged.get() + 1);
        }
        (!is_alive(pid)).then_some(())
    };
    until("the store has ended", seconds(120), ended).await?;
    // A write or a sync was the first to fail.
    ensure!(cluster.log("store-1").contains("ending the process"));
    disk.empty()?;
    cluster.start("store-1").await?;
    smtp::send(cluster.smtp()?, ALICE, &[BOB], &message).await?;
    let least = acknowledged.get() + 1;
    let inbox = imap::inbox(cluster.imap()?, BOB, PASSWORD, least).await?;
    ensure!(inbox.len() >= least, "{} of {least}", inbox.len());
    Ok(())
}

#[tokio::test]
async fn a_store_with_little_room_refuses_letters_and_shows_mail_until_it_has_more() -> Result<()> {
    const RESERVE: u64 = 64 << 20;
    let directory = TempDir::with_prefix("postino-cluster-")?;
    let disk = Disk::mount(&directory.path().join("store-1"), 512 << 20)?;
    let cluster = Cluster::builder()
        .stores(1)
        .directory(directory)
        .set("store.database.reserve", format!("{RESERVE}B"))
        .set("store.database.ballast", format!("{}B", RESERVE / 4))
        .set("store.database.write_buffer", format!("{}B", RESERVE / 2))
        .start()
        .await?;
    let pid = cluster.node("store-1")?.pid;
    let message = letter(&fresh_id(), ALICE, BOB, 3000);
    let send = async || {
        let mut smtp = smtp::Smtp::greet(cluster.smtp()?).await?;
        smtp.transaction(ALICE, &[BOB], &message).await
    };
    let first = send().await?;
    ensure!(first.code == 250, "{first:?}");
    imap::inbox(cluster.imap()?, BOB, PASSWORD, 1).await?;

    // No write fails: the store itself refuses them.
    disk.fill(RESERVE / 2)?;
    let refused = async || send().await.ok().filter(|reply| reply.code != 250);
    let refusal = until("a letter is refused", seconds(60), refused).await?;
    let is_temporary = refusal.code == 452 && refusal.text().starts_with("4.3.1 ");
    ensure!(is_temporary, "{refusal:?}");
    let inbox = imap::inbox(cluster.imap()?, BOB, PASSWORD, 1).await?;
    assert!(inbox.iter().all(|letter| letter.ends_with(&message)));

    disk.empty()?;
    let accepted = async || send().await.ok().filter(|reply| reply.code == 250);
    until("letters are accepted again", seconds(60), accepted).await?;
    imap::inbox(cluster.imap()?, BOB, PASSWORD, 2).await?;
    ensure!(is_alive(pid), "the store has ended");
    Ok(())
}
